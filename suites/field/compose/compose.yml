# scripts/field makes the image, with the files of this directory in /opt.
x-postgres: &postgres
  image: ${FIELD_IMAGE}
  user: service
  command: sh /opt/postgres.sh -c synchronous_commit=on

services:
  primary:
    <<: *postgres
    volumes: ["/usr:/usr:ro", "primary:/data"]
  standby:
    <<: *postgres
    environment: { PRIMARY: primary }
    volumes: ["/usr:/usr:ro", "standby:/data"]

volumes:
  primary: {}
  standby: {}
