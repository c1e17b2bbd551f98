// The application of index.ts with the Go client.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/apache/pulsar-client-go/pulsar"
	"github.com/apache/pulsar-client-go/pulsar/log"
)

var types = map[string]pulsar.SubscriptionType{
	"Exclusive": pulsar.Exclusive, "Failover": pulsar.Failover, "Shared": pulsar.Shared, "Key_Shared": pulsar.KeyShared,
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func consume(topic string, consumer pulsar.Consumer) {
	for {
		message := must(consumer.Receive(context.Background()))
		fmt.Println("received", topic, string(message.Payload()), consumer.Subscription())
		consumer.Ack(message)
	}
}

func main() {
	client := must(pulsar.NewClient(pulsar.ClientOptions{URL: os.Args[1], Logger: log.DefaultNopLogger()}))
	producers := map[string]pulsar.Producer{}
	for _, topic := range strings.Split(os.Args[4], ",") {
		for _, name := range strings.Split(os.Args[3], ",") {
			go consume(topic, must(client.Subscribe(pulsar.ConsumerOptions{Topic: topic, SubscriptionName: name, Type: types[name]})))
		}
		producers[topic] = must(client.CreateProducer(pulsar.ProducerOptions{Topic: topic, DisableBatching: true, SendTimeout: -1}))
	}
	var isStopped atomic.Bool
	go func() {
		os.Stdin.Read(make([]byte, 1))
		isStopped.Store(true)
		io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	}()
	count := 0
	for ; !isStopped.Load(); count++ {
		for topic, producer := range producers {
			message := &pulsar.ProducerMessage{Key: fmt.Sprint("key-", count%7), Payload: []byte(strconv.Itoa(count))}
			producer.SendAsync(context.Background(), message, func(_ pulsar.MessageID, _ *pulsar.ProducerMessage, err error) {
				if err == nil {
					fmt.Println("confirmed", topic, string(message.Payload))
				} else {
					fmt.Println("failed", err)
				}
			})
		}
		time.Sleep(time.Duration(must(strconv.Atoi(os.Args[2]))) * time.Millisecond)
	}
	fmt.Println("sent all", count)
	select {}
}
