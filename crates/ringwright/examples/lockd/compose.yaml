# head -c 32 /dev/urandom > key && docker compose up
x-lockd: &lockd
  build: { context: ../../../.., dockerfile: crates/ringwright/examples/lockd/Dockerfile }
  secrets: [key]
  restart: unless-stopped
x-peers: &peers 1=one:7400,2=two:7400,3=three:7400
services:
  one: { <<: *lockd, environment: { LOCKD_ID: 1, LOCKD_PEERS: *peers }, volumes: ["one:/data"], ports: ["127.0.0.1:8001:8000"] }
  two: { <<: *lockd, environment: { LOCKD_ID: 2, LOCKD_PEERS: *peers }, volumes: ["two:/data"], ports: ["127.0.0.1:8002:8000"] }
  three: { <<: *lockd, environment: { LOCKD_ID: 3, LOCKD_PEERS: *peers }, volumes: ["three:/data"], ports: ["127.0.0.1:8003:8000"] }
volumes: { one: {}, two: {}, three: {} }
secrets:
  key: { file: key }
