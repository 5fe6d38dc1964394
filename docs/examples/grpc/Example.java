import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import com.google.gson.Gson;
import com.google.gson.reflect.TypeToken;
import com.google.protobuf.Timestamp;
import holdfast.v1.*;
import holdfast.v1.EnvironmentsOuterClass.GetEnvironmentRequest;
import holdfast.v1.Secrets.CreateSecretRequest;
import holdfast.v1.Values.PutSecretValueRequest;
import holdfast.v1.WatchOuterClass.WatchRequest;
import io.grpc.*;
import io.grpc.stub.MetadataUtils;
import java.io.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.Executors;

/** Follows an environment, and stores each NAME=VALUE line of standard input in it. */
public class Example {
  static ManagedChannel connect() throws IOException {
    var tls = TlsChannelCredentials.newBuilder().trustManager(new File(System.getenv("HOLDFAST_CA_FILE")));
    var headers = new Metadata();
    headers.put(key("authorization"), "Bearer " + System.getenv("HOLDFAST_TOKEN"));
    Map<String, ?> serviceConfig = new Gson().fromJson(
        Files.readString(Path.of("service-config.json")), new TypeToken<Map<String, ?>>() {}.getType());
    return Grpc.newChannelBuilder("dns:///" + System.getenv("HOLDFAST_ENDPOINT"), tls.build())
        .intercept(MetadataUtils.newAttachHeadersInterceptor(headers))
        .defaultServiceConfig(serviceConfig)
        .enableRetry()
        // Pings detect a node that goes silent without closing its connections.
        .keepAliveTime(10, SECONDS)
        .keepAliveTimeout(5, SECONDS)
        .build();
  }

  static Metadata.Key<String> key(String name) {
    return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
  }

  /** Returns Holdfast's error code, or else the gRPC status. */
  static String errorCode(StatusRuntimeException error) {
    return Optional.ofNullable(error.getTrailers())
        .map(trailers -> trailers.get(key("holdfast-refusal")))
        .orElse(error.getStatus().getCode().name());
  }

  static void write(Channel channel, String name, String value) {
    var secrets = SecretsManagerGrpc.newBlockingStub(channel).withDeadlineAfter(60, SECONDS);
    // gRPC's retries repeat the token, so the write is applied once. It becomes the version ID.
    var token = UUID.randomUUID().toString();
    try {
      secrets.putSecretValue(PutSecretValueRequest.newBuilder()
          .setSecretId(name).setSecretString(value).setClientRequestToken(token).build());
    } catch (StatusRuntimeException error) {
      if (!errorCode(error).equals("secret_not_found")) throw error;
      secrets.createSecret(CreateSecretRequest.newBuilder()
          .setName(name).setSecretString(value).setClientRequestToken(token).build());
    }
    System.out.println("wrote " + name + " " + token);
  }

  /** Reads the environment, and returns the prefixes on which it depends. */
  static List<String> read(Channel channel, String folder) {
    try {
      var reply = EnvironmentsGrpc.newBlockingStub(channel).withDeadlineAfter(60, SECONDS)
          .getEnvironment(GetEnvironmentRequest.newBuilder().setName(folder).build());
      // Give each variable's name and value to your application here.
      System.out.println("read " + reply.getVariablesCount() + " variables");
      return reply.getWatchPrefixesList();
    } catch (StatusRuntimeException error) {
      System.out.println("failed to read: " + errorCode(error));
      throw error;
    }
  }

  /** Consumes one stream, and keeps {@code next} ready for the stream after it. */
  static void watch(Channel channel, String folder, WatchRequest.Builder next) {
    var request = next.build();
    // A Watch does not report changes of permissions, so read again every five minutes.
    var stream = WatchGrpc.newBlockingStub(channel).withDeadlineAfter(300, SECONDS).watch(request);
    Timestamp lastTime = null;
    var skipped = false;
    for (var first = true; stream.hasNext(); first = false) {
      var message = stream.next();
      // The events of a batch have the same time, so one read serves them all. Two batches
      // can share a time too, so the heartbeat after a skipped event causes one more read.
      var sameBatch = message.hasEvent() && message.getEvent().getTime().equals(lastTime);
      // Reading after the stream has started leaves no gap.
      if (first || (!sameBatch && (message.hasEvent() || skipped))) {
        var prefixes = read(channel, folder);
        next.clearNamePrefixes().addAllNamePrefixes(prefixes);
      }
      lastTime = message.getEvent().getTime();
      skipped = sameBatch;
      if (message.hasEvent()) {
        next.setPosition(message.getEvent().getPosition());
        System.out.println("changed " + message.getEvent().getName() + " " + next.getPosition());
      } else {
        next.setPosition(message.getHeartbeat().getPosition());
      }
      if (!next.getNamePrefixesList().equals(request.getNamePrefixesList())) return;
      // A stale node is cut off from the others.
      if (message.getHeartbeat().getStaleMs() > 15_000) return;
    }
  }

  static void follow(Channel channel, String folder, WatchRequest.Builder next) {
    // Closing the context cancels the stream.
    try (var context = Context.current().withCancellation()) {
      context.run(() -> watch(channel, folder, next));
    } catch (StatusRuntimeException error) {
      System.out.println("resuming after " + errorCode(error));
      var lost = Set.of("position_too_old", "position_in_future", "position_elsewhere");
      if (lost.contains(errorCode(error))) next.clearPosition();
    }
  }

  public static void main(String[] args) throws IOException {
    var folder = args[0];
    var channel = connect();
    // Stop now if the name, the token or its permissions are wrong.
    read(channel, folder);
    var next = WatchRequest.newBuilder().addNamePrefixes(folder);
    var follower = Executors.newSingleThreadScheduledExecutor();
    follower.scheduleWithFixedDelay(() -> follow(channel, folder, next), 0, 1, SECONDS);
    try (var input = new BufferedReader(new InputStreamReader(System.in, UTF_8))) {
      input.lines().map(line -> line.split("=", 2)).forEach(pair -> write(channel, folder + pair[0], pair[1]));
    } finally {
      follower.shutdown();
      channel.shutdownNow();
    }
  }
}
