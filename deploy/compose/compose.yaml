# A federation of four with Prometheus, for a trial: one machine has all keys. See docs/guides/deployment.md.
name: pbft

x-restricted: &restricted
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges:true]

x-silo: &silo
  <<: *restricted
  image: orleanspbft:dev
  pull_policy: never # the service `keys` builds it
  depends_on:
    # No silo waits for another, because none is ready alone.
    keys: { condition: service_completed_successfully }
  environment:
    Urls: http://0.0.0.0:5080 # the dashboard, which the token guards
  restart: unless-stopped
  mem_limit: 5g # the memory budget (docs/guides/storage.md)
  stop_grace_period: 30s # above the silo's shutdown time-out of 20 s
  healthcheck:
    # The image has no curl.
    test:
      - CMD
      - bash
      - -c
      - exec 3<>/dev/tcp/127.0.0.1/9464 && printf 'GET /health/ready HTTP/1.0\r\n\r\n' >&3 && grep -q '^HTTP/1.1 200' <&3
    interval: 5s
    timeout: 3s
    start_period: 5m

services:
  # Makes the keys at the first start, and gives each silo its own.
  keys:
    image: orleanspbft:dev
    build: { context: ../.., dockerfile: deploy/Containerfile }
    pull_policy: build
    user: root
    read_only: true
    network_mode: none
    entrypoint: [bash, /make-keys]
    volumes:
      - ./make-keys:/make-keys:ro,z
      - keys:/keys
      - config-0:/config/replica-0
      - config-1:/config/replica-1
      - config-2:/config/replica-2
      - config-3:/config/replica-3
      - data-0:/data/replica-0
      - data-1:/data/replica-1
      - data-2:/data/replica-2
      - data-3:/data/replica-3

  replica-0:
    <<: *silo
    volumes: [config-0:/etc/pbft:ro, data-0:/var/lib/pbft]
    ports: ["127.0.0.1:5080:5080"]

  replica-1:
    <<: *silo
    volumes: [config-1:/etc/pbft:ro, data-1:/var/lib/pbft]
    ports: ["127.0.0.1:5081:5080"]

  replica-2:
    <<: *silo
    volumes: [config-2:/etc/pbft:ro, data-2:/var/lib/pbft]
    ports: ["127.0.0.1:5082:5080"]

  replica-3:
    <<: *silo
    volumes: [config-3:/etc/pbft:ro, data-3:/var/lib/pbft]
    ports: ["127.0.0.1:5083:5080"]

  prometheus:
    <<: *restricted
    image: docker.io/prom/prometheus:v3.5.0
    restart: unless-stopped
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro,z
      - ../prometheus/alerts.yml:/etc/prometheus/alerts.yml:ro,z
      - prometheus:/prometheus
    ports: ["127.0.0.1:9090:9090"]

  # The console, with the administrators' keys: docker compose run --rm pbft --config client status
  pbft:
    <<: *restricted
    image: orleanspbft:dev
    pull_policy: never
    profiles: [console]
    entrypoint: [pbft]
    working_dir: /keys
    volumes: [keys:/keys]

volumes:
  keys:
  config-0:
  config-1:
  config-2:
  config-3:
  data-0:
  data-1:
  data-2:
  data-3:
  prometheus:
