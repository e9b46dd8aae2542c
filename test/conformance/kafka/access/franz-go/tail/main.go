// Prints the values of a topic, and its errors; see ../../fetch-sessions.ts.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(os.Args[1]), kgo.ConsumeTopics(os.Args[2]),
		kgo.FetchMaxWait(100*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond),
	)
	if err != nil {
		panic(err)
	}
	for {
		fetches := client.PollFetches(context.Background())
		fetches.EachRecord(func(r *kgo.Record) { fmt.Println("value", string(r.Value)) })
		if err := fetches.Err(); err != nil {
			fmt.Println("error", err)
			time.Sleep(100 * time.Millisecond)
		}
	}
}
