package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const starts = 6

// member takes a durable consumer for a group, and a confirmed acknowledgement for a commit.
func member(job Job) (any, error) {
	var firstRecordMs []float64
	for at := range starts {
		start := time.Now()
		nc, consumer, err := durable(job, fmt.Sprint("start-", at))
		if err != nil {
			return nil, err
		}
		if _, err := consumer.Next(); err != nil {
			return nil, err
		}
		firstRecordMs = append(firstRecordMs, time.Since(start).Seconds()*1000)
		nc.Close()
	}
	var commits atomic.Uint64
	err := each(job.Clients, func(client int) error {
		_, consumer, err := durable(job, fmt.Sprint("commit-", client))
		if err != nil {
			return err
		}
		_, err = consumer.Consume(func(msg jetstream.Msg) {
			if err := msg.DoubleAck(context.Background()); err != nil {
				fail(err)
			}
			commits.Add(1)
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	time.Sleep(seconds(job.WarmupSeconds))
	before, start := commits.Load(), time.Now()
	time.Sleep(seconds(job.Seconds))
	return map[string]any{
		"firstRecordMs": firstRecordMs,
		"records":       commits.Load() - before,
		"seconds":       time.Since(start).Seconds(),
	}, nil
}

func durable(job Job, name string) (*nats.Conn, jetstream.Consumer, error) {
	nc, js, err := connect(job)
	if err != nil {
		return nil, nil, err
	}
	config := jetstream.ConsumerConfig{Durable: name, AckPolicy: jetstream.AckExplicitPolicy}
	consumer, err := js.CreateConsumer(context.Background(), streamName, config)
	return nc, consumer, err
}

// replay reads the stream once.
func replay(job Job) (any, error) {
	nc, js, err := connect(job)
	if err != nil {
		return nil, err
	}
	defer nc.Close()
	start := time.Now()
	read, err := readAll(js, job, start.Add(time.Hour))
	return Run{Records: read, Seconds: time.Since(start).Seconds()}, err
}
