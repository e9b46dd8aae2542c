# Makes the cluster of compose.yaml a standby of another site. In a clone:
#
#   export STANDBY=~/varve-standby STANDBY_GID=$(id -g) STANDBY_SOURCE=s3://BUCKET/PREFIX
#   mkdir -m 750 "$STANDBY" && install -m 640 backup.key "$STANDBY" && touch "$STANDBY/standby.env"
#   docker compose -f deploy/compose.yaml -f deploy/compose.standby.yaml up --wait
#
# backup.key is the key of the other site's backups. Before the last line, write AWS_ACCESS_KEY_ID=…
# and the other variables into standby.env. With compose.secure.yaml, copy client/ca.crt into
# $STANDBY, and add VARVE_USERNAME, VARVE_PASSWORD and VARVE_TLS_CA=/etc/varve/backup/ca.crt.
#
# To promote it, replace `up --wait` with: exec standby varve backup restore "$STANDBY_SOURCE" --promote
services:
  standby:
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    command: [backup, restore, "${STANDBY_SOURCE:?set it to s3://BUCKET/PREFIX}", --follow]
    # The nodes tell clients their published ports. Docker Desktop must have host networking on.
    network_mode: host
    env_file: ["${STANDBY:?set it to the folder of backup.key and standby.env}/standby.env"]
    environment:
      VARVE_BROKERS: 127.0.0.1:9095,127.0.0.1:9105,127.0.0.1:9115
      VARVE_BACKUP_KEY_FILE: /etc/varve/backup/backup.key
    group_add: ["${STANDBY_GID:?set it to the group that may read the key}"]
    volumes: ["${STANDBY}:/etc/varve/backup:ro"]
    # That of the image asks a node. `up --wait` needs one.
    healthcheck:
      test: [CMD, "true"]
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    mem_limit: 2g
    logging:
      driver: local
