version: v2
modules:
  - path: .
    # No Holdfast file imports these. Clients get google.rpc from their language's gRPC libraries.
    excludes:
      - google
lint:
  use:
    - STANDARD
  except:
    # A service's name is part of every call's path, so renaming it would break released clients.
    - SERVICE_SUFFIX
  ignore_only:
    RPC_REQUEST_STANDARD_NAME:
      &released-message-names # The messages of Backup.Create have released names, which generated clients use.
      - holdfast/v1/backup.proto
      # Nodes exchange frames and replies, and a stream's frames are not separate requests.
      - holdfast/internal/v1/peer.proto
    RPC_RESPONSE_STANDARD_NAME: *released-message-names
breaking:
  # The strictest category: it protects generated names and import paths as well as the wire format.
  use:
    - FILE
