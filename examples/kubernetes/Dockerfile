# The agent's image: the static `tribunal` program, and nothing else. See docs/guides/kubernetes.md.
FROM scratch
COPY tribunal /bin/tribunal
ENV PATH=/bin
