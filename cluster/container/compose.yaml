# A region of three nodes on one machine. See docs/operate/containers.md.
name: holdfast

x-environment: &environment
  HOLDFAST_REGION: ${REGION:-us-east-1}
  HOLDFAST_MEMBERS: holdfast-1,holdfast-2,holdfast-3
  HOLDFAST_CLUSTER_SECRET_FILE: /run/secrets/cluster-secret
  HOLDFAST_BACKUP_TO: /var/backups/holdfast
  # This is secrets/keys on the host, so the key is in no volume.
  HOLDFAST_KEY_FILE: /etc/holdfast/keys/unseal.key
  # These come from the shell, after the data volumes are lost.
  HOLDFAST_RESTORE_FROM:
  HOLDFAST_REPLACES:

x-node: &node
  image: ${IMAGE:-holdfast:0.9.0}
  environment: *environment
  secrets: [cluster-secret]
  restart: unless-stopped
  stop_grace_period: 20s
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits: { core: 0 }
  healthcheck:
    test:
      - CMD
      - node
      - --eval
      - >-
        https.get("https://127.0.0.1:7401/readyz/voter",
        { ca: fs.readFileSync("/var/lib/holdfast/tls/ca.pem") },
        (response) => process.exit(response.statusCode === 200 ? 0 : 1))
    interval: 5s
    timeout: 5s
    start_period: 60s

services:
  holdfast-1:
    <<: *node
    command: [server, auto, --advertise=holdfast-1]
    volumes:
      - data-1:/var/lib/holdfast
      - backups:/var/backups/holdfast
      - ./secrets/keys:/etc/holdfast/keys
    ports: ["127.0.0.1:7400-7401:7400-7401", "127.0.0.1:7403:7403"]
  holdfast-2:
    <<: *node
    command: [server, auto, --advertise=holdfast-2]
    volumes:
      - data-2:/var/lib/holdfast
      - backups:/var/backups/holdfast
      - ./secrets/keys:/etc/holdfast/keys
    ports: ["127.0.0.1:7410-7411:7400-7401"]
  holdfast-3:
    <<: *node
    command: [server, auto, --advertise=holdfast-3]
    volumes:
      - data-3:/var/lib/holdfast
      - backups:/var/backups/holdfast
      - ./secrets/keys:/etc/holdfast/keys
    ports: ["127.0.0.1:7420-7421:7400-7401"]

secrets:
  cluster-secret:
    file: secrets/cluster-secret

volumes:
  data-1:
  data-2:
  data-3:
  backups:
