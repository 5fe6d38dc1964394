// Follows an environment, and stores each NAME=VALUE line of standard input in it.
package main

import (
	"bufio"
	"context"
	_ "embed"
	"fmt"
	"log"
	"os"
	"reflect"
	"strings"
	"time"

	"github.com/google/uuid"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "example.com/app/holdfast/v1"
)

//go:embed service-config.json
var serviceConfig string

func connect() (*grpc.ClientConn, error) {
	tls, err := credentials.NewClientTLSFromFile(os.Getenv("HOLDFAST_CA_FILE"), "")
	if err != nil {
		return nil, err
	}
	// From gRPC 1.63 on, prefer grpc.NewClient, which takes the same arguments.
	return grpc.Dial("dns:///"+os.Getenv("HOLDFAST_ENDPOINT"),
		grpc.WithTransportCredentials(tls),
		grpc.WithDefaultServiceConfig(serviceConfig),
		// Pings detect a node that goes silent without closing its connections.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}))
}

// errorCode returns Holdfast's error code, or else the gRPC status.
func errorCode(err error) string {
	for _, detail := range status.Convert(err).Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && info.Metadata["refusal"] != "" {
			return info.Metadata["refusal"]
		}
	}
	return status.Code(err).String()
}

func write(ctx context.Context, conn *grpc.ClientConn, name, value string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	secrets := pb.NewSecretsManagerClient(conn)
	// gRPC's retries repeat the token, so the write is applied once. It becomes the version ID.
	token := uuid.NewString()
	_, err := secrets.PutSecretValue(ctx,
		&pb.PutSecretValueRequest{SecretId: &name, SecretString: &value, ClientRequestToken: &token})
	if errorCode(err) == "secret_not_found" {
		_, err = secrets.CreateSecret(ctx,
			&pb.CreateSecretRequest{Name: &name, SecretString: &value, ClientRequestToken: &token})
	}
	if err == nil {
		fmt.Println("wrote", name, token)
	}
	return err
}

// read reads the environment, and returns the prefixes on which it depends.
func read(ctx context.Context, conn *grpc.ClientConn, folder string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	reply, err := pb.NewEnvironmentsClient(conn).GetEnvironment(ctx, &pb.GetEnvironmentRequest{Name: &folder})
	if err != nil {
		fmt.Println("failed to read:", errorCode(err))
		return nil, err
	}
	// Give each variable's name and value to your application here.
	fmt.Println("read", len(reply.Variables), "variables")
	return reply.WatchPrefixes, nil
}

// watch consumes one stream, and keeps next ready for the stream after it.
func watch(ctx context.Context, conn *grpc.ClientConn, folder string, next *pb.WatchRequest) error {
	// A Watch does not report changes of permissions, so read again every five minutes.
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	prefixes := next.NamePrefixes
	stream, err := pb.NewWatchClient(conn).Watch(ctx, &pb.WatchRequest{NamePrefixes: prefixes, Position: next.Position})
	if err != nil {
		return err
	}
	lastTime, skipped := time.Time{}, false
	for first := true; ; first = false {
		message, err := stream.Recv()
		if err != nil {
			return err
		}
		// The events of a batch have the same time, so one read serves them all. Two batches
		// can share a time too, so the heartbeat after a skipped event causes one more read.
		sameBatch := message.Event != nil && message.Event.GetTime().AsTime().Equal(lastTime)
		// Reading after the stream has started leaves no gap.
		if first || (!sameBatch && (message.Event != nil || skipped)) {
			if prefixes, err = read(ctx, conn, folder); err != nil {
				return err
			}
		}
		lastTime, skipped = message.Event.GetTime().AsTime(), sameBatch
		if event := message.Event; event != nil {
			next.Position = event.Position
			fmt.Println("changed", event.GetName(), event.GetPosition())
		} else {
			next.Position = message.Heartbeat.Position
		}
		// A stale node is cut off from the others.
		if !reflect.DeepEqual(prefixes, next.NamePrefixes) || message.Heartbeat.GetStaleMs() > 15_000 {
			next.NamePrefixes = prefixes
			return nil
		}
	}
}

func follow(ctx context.Context, conn *grpc.ClientConn, folder string) {
	next := &pb.WatchRequest{NamePrefixes: []string{folder}}
	for ctx.Err() == nil {
		if err := watch(ctx, conn, folder, next); err != nil {
			fmt.Println("resuming after", errorCode(err))
			switch errorCode(err) {
			case "position_too_old", "position_in_future", "position_elsewhere":
				next.Position = nil
			}
		}
		time.Sleep(time.Second)
	}
}

func main() {
	folder := os.Args[1]
	conn, err := connect()
	if err != nil {
		log.Fatal(err)
	}
	ctx := metadata.AppendToOutgoingContext(context.Background(),
		"authorization", "Bearer "+os.Getenv("HOLDFAST_TOKEN"))
	// Stop now if the name, the token or its permissions are wrong.
	if _, err := read(ctx, conn, folder); err != nil {
		log.Fatal(err)
	}
	go follow(ctx, conn, folder)
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		name, value, ok := strings.Cut(lines.Text(), "=")
		if !ok {
			log.Fatal("expected NAME=VALUE")
		}
		if err := write(ctx, conn, folder+name, value); err != nil {
			log.Fatal(err)
		}
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
}
