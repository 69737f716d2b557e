// otlp-receiver ADDRESS runs the OTLP receiver of the OpenTelemetry Collector. It prints "ready", then a line of JSON for each span.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/component/componenttest"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/receiver"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
)

func main() {
	factory := otlpreceiver.NewFactory()
	config := factory.CreateDefaultConfig()
	protocols := map[string]any{"grpc": map[string]any{"endpoint": os.Args[1]}}
	check(confmap.NewFromStringMap(map[string]any{"protocols": protocols}).Unmarshal(config))
	printer, err := consumer.NewTraces(printSpans)
	check(err)
	settings := receiver.Settings{
		ID:                component.NewID(factory.Type()),
		TelemetrySettings: componenttest.NewNopTelemetrySettings(),
	}
	traces, err := factory.CreateTraces(context.Background(), settings, config, printer)
	check(err)
	check(traces.Start(context.Background(), componenttest.NewNopHost()))
	fmt.Println("ready")
	select {}
}

func printSpans(_ context.Context, traces ptrace.Traces) error {
	for _, resource := range traces.ResourceSpans().All() {
		for _, scope := range resource.ScopeSpans().All() {
			for _, span := range scope.Spans().All() {
				check(json.NewEncoder(os.Stdout).Encode(map[string]any{
					"resource":   resource.Resource().Attributes().AsRaw(),
					"name":       span.Name(),
					"kind":       span.Kind().String(),
					"traceId":    span.TraceID().String(),
					"spanId":     span.SpanID().String(),
					"parentId":   span.ParentSpanID().String(),
					"traceState": span.TraceState().AsRaw(),
					"startUs":    span.StartTimestamp() / 1000,
					"endUs":      span.EndTimestamp() / 1000,
					"attributes": span.Attributes().AsRaw(),
				}))
			}
		}
	}
	return nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
