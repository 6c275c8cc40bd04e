# Copy to .gitlab-ci.yml. The runner of tribunal-test needs the settings in gitlab-runner.toml.
variables:
  TRIBUNAL_URL: REPLACE-WITH-GIT-URL
  TRIBUNAL_REVISION: REPLACE-WITH-TAG-OR-COMMIT # not a branch: it is the cache key

# Builds a static program, which runs in any Linux image.
tribunal-install:
  stage: build
  image: rust:1
  cache:
    key: tribunal-$TRIBUNAL_REVISION
    paths: [.tribunal/bin/]
  script:
    - |
      if [ ! -x .tribunal/bin/tribunal ]; then
        apt-get update
        apt-get install -y pkg-config libssl-dev zlib1g-dev libzstd-dev
        OPENSSL_STATIC=1 RUSTFLAGS="-C target-feature=+crt-static" cargo install --locked --target host-tuple \
          --git "$TRIBUNAL_URL" --rev "$TRIBUNAL_REVISION" --root .tribunal tribunal
      fi
  artifacts:
    paths: [.tribunal/bin/]
    expire_in: 1 day

tribunal-test:
  stage: test
  image: python:3 # an image that can run the system under test, as root
  parallel: 3 # at most one job for each test is useful
  cache: # for hunts with `corpus = "tribunal-corpus"`
    key: tribunal-corpus-$CI_NODE_INDEX
    paths: [tribunal-corpus/]
    when: always
  script:
    - export PATH="$PWD/.tribunal/bin:$PATH"
    - tribunal suite suite.toml --deny-warnings --shard "$CI_NODE_INDEX/$CI_NODE_TOTAL" --out "part-$CI_NODE_INDEX"
  artifacts:
    when: always
    paths: [part-*/]
    reports:
      junit: part-*/junit.xml

tribunal-report:
  stage: .post
  image: debian:stable-slim
  when: always
  script:
    - export PATH="$PWD/.tribunal/bin:$PATH"
    - tribunal merge --deny-warnings part-*
  artifacts:
    when: always
    paths: [suite-results/]
