<?xml version="1.0" encoding="UTF-8"?>
<testsuites>
  <testsuite name="{{ suite.suite }}" tests="{{ suite.tests.len() }}" failures="{{ suite.count(Outcome::Failed) }}" errors="{{ suite.count(Outcome::Error) }}" skipped="{{ suite.count(Outcome::Skipped) + suite.count(Outcome::Allowed) }}" time="{{ "{:.3}"|format(suite.seconds) }}" timestamp="{{ suite.started_at.trim_end_matches('Z') }}">
{%- for test in suite.tests %}
    <testcase classname="tribunal" name="{{ test.name }}" time="{{ "{:.3}"|format(test.seconds) }}">
{%- let reason = test.reason().unwrap_or_default() %}
{%- let warnings = test.labelled_statements() %}
{%- match test.outcome %}
{%- when Outcome::Passed %}
{%- when Outcome::Failed %}
      <failure message="{{ reason }}" type="{{ test.verdict.as_deref().unwrap_or_default() }}">{% if let Some(mismatch) = test.mismatch() %}{{ mismatch }}
{% endif %}{% if let Some(detail) = test.detail() %}{{ detail }}
{% endif %}{% if let Some(report) = test.report %}report: {{ report }}
{% endif %}repeat: {{ test.repeat_command }}</failure>
{%- when Outcome::Error %}
      <error message="{{ reason }}" type="error">{{ reason }}
{% if let Some(log) = test.error_log() %}log: {{ log }}
{% endif %}repeat: {{ test.repeat_command }}</error>
{%- when Outcome::Allowed %}
      <skipped message="allowed failure: {{ reason }}">{{ reason }}</skipped>
{%- when Outcome::Skipped %}
      <skipped message="not run"/>
{%- endmatch %}
{%- if !test.retried.is_empty() || !warnings.is_empty() %}
      <system-out>{% for why in test.retried %}attempt {{ loop.index }}: {{ why }}
{% endfor %}{% for (label, text) in warnings %}{{ label }}: {{ text }}
{% endfor %}</system-out>
{%- endif %}
    </testcase>
{%- endfor %}
  </testsuite>
</testsuites>
