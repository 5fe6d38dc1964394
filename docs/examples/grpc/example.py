"""Follows an environment, and stores each NAME=VALUE line of standard input in it."""

import logging
import os
import sys
import threading
import time
import uuid
from pathlib import Path

import grpc
from holdfast.v1 import environments_pb2, environments_pb2_grpc, secrets_manager_pb2_grpc
from holdfast.v1 import secrets_pb2, values_pb2, watch_pb2, watch_pb2_grpc


def connect():
    credentials = grpc.composite_channel_credentials(
        grpc.ssl_channel_credentials(Path(os.environ["HOLDFAST_CA_FILE"]).read_bytes()),
        grpc.access_token_call_credentials(os.environ["HOLDFAST_TOKEN"]),
    )
    options = [
        ("grpc.service_config", Path("service-config.json").read_text()),
        # Pings detect a node that goes silent without closing its connections.
        ("grpc.keepalive_time_ms", 10_000),
        ("grpc.keepalive_timeout_ms", 5_000),
        ("grpc.http2.ping_timeout_ms", 5_000),
        ("grpc.http2.max_pings_without_data", 0),
    ]
    return grpc.secure_channel("dns:///" + os.environ["HOLDFAST_ENDPOINT"], credentials, options)


def error_code(error):
    """Holdfast's error code, or else the gRPC status."""
    return dict(error.trailing_metadata() or ()).get("holdfast-refusal", error.code().name)


def write(channel, name, value):
    secrets = secrets_manager_pb2_grpc.SecretsManagerStub(channel)
    # gRPC's retries repeat the token, so the write is applied once. It becomes the version ID.
    token = str(uuid.uuid4())
    version = {"secret_string": value, "client_request_token": token}
    try:
        secrets.PutSecretValue(values_pb2.PutSecretValueRequest(secret_id=name, **version), timeout=60)
    except grpc.RpcError as error:
        if error_code(error) != "secret_not_found":
            raise
        secrets.CreateSecret(secrets_pb2.CreateSecretRequest(name=name, **version), timeout=60)
    logging.info("wrote %s %s", name, token)


def read(channel, folder):
    """Reads the environment, and returns the prefixes on which it depends."""
    request = environments_pb2.GetEnvironmentRequest(name=folder)
    try:
        reply = environments_pb2_grpc.EnvironmentsStub(channel).GetEnvironment(request, timeout=60)
    except grpc.RpcError as error:
        logging.warning("failed to read: %s", error_code(error))
        raise
    # Give each variable's name and value to your application here.
    logging.info("read %d variables", len(reply.variables))
    return list(reply.watch_prefixes)


def follow(channel, folder):
    prefixes, position = [folder], None
    while True:
        request = watch_pb2.WatchRequest(name_prefixes=prefixes, position=position)
        # A Watch does not report changes of permissions, so read again every five minutes.
        stream = watch_pb2_grpc.WatchStub(channel).Watch(request, timeout=300)
        last_time, skipped = None, False
        try:
            for count, message in enumerate(stream):
                # The events of a batch have the same time, so one read serves them all. Two batches
                # can share a time too, so the heartbeat after a skipped event causes one more read.
                same_batch = message.HasField("event") and message.event.time == last_time
                # Reading after the stream has started leaves no gap.
                if count == 0 or (not same_batch and (message.HasField("event") or skipped)):
                    prefixes = read(channel, folder)
                last_time, skipped = message.event.time, same_batch
                position = message.event.position or message.heartbeat.position
                if message.HasField("event"):
                    logging.info("changed %s %s", message.event.name, position)
                # A stale node is cut off from the others.
                if prefixes != request.name_prefixes or message.heartbeat.stale_ms > 15_000:
                    break
        except grpc.RpcError as error:
            code = error_code(error)
            logging.warning("resuming after %s", code)
            if code in ("position_too_old", "position_in_future", "position_elsewhere"):
                position = None
        stream.cancel()
        time.sleep(1)


def main():
    logging.basicConfig(stream=sys.stdout, level=logging.INFO, format="%(message)s")
    folder = sys.argv[1]
    channel = connect()
    # Stop now if the name, the token or its permissions are wrong.
    read(channel, folder)
    threading.Thread(target=follow, args=(channel, folder), daemon=True).start()
    for line in sys.stdin:
        name, value = line.rstrip("\n").split("=", 1)
        write(channel, folder + name, value)


if __name__ == "__main__":
    main()
