# Scrapes four silos on this machine. docs/guides/health.md#monitor-a-cluster says how to start one.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: orleanspbft # the rules find the silos by this word in the job's name
    static_configs:
      - targets: # Pbft:Monitoring:Urls of each silo
          - 127.0.0.1:9464
          - 127.0.0.1:9465
          - 127.0.0.1:9466
          - 127.0.0.1:9467
