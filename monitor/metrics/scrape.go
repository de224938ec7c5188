package metrics

import "github.com/prometheus/client_golang/prometheus"

// Collector is a prometheus.Collector for values that are read at each scrape.
type Collector func(Scrape)

// Describe sends no descriptions, because the series come and go with peers and streams.
func (Collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c Collector) Collect(out chan<- prometheus.Metric) { c(out) }

// Scrape receives the values of a Collector. Labels are given as pairs of name and value.
type Scrape chan<- prometheus.Metric

// Gauge reports a value that may rise and fall.
func (s Scrape) Gauge(name, help string, value float64, labels ...string) {
	s.add(prometheus.GaugeValue, name, help, value, labels)
}

// Flag reports 1 or 0.
func (s Scrape) Flag(name, help string, set bool, labels ...string) {
	value := 0.0
	if set {
		value = 1
	}
	s.Gauge(name, help, value, labels...)
}

// Counter reports a value that only rises.
func (s Scrape) Counter(name, help string, value float64, labels ...string) {
	s.add(prometheus.CounterValue, name, help, value, labels)
}

// add leaves out a series whose label is not valid UTF-8, so that it cannot fail the whole scrape.
func (s Scrape) add(kind prometheus.ValueType, name, help string, value float64, pairs []string) {
	labels := make(prometheus.Labels, len(pairs)/2)
	for i := 0; i < len(pairs); i += 2 {
		labels[pairs[i]] = pairs[i+1]
	}
	if metric, err := prometheus.NewConstMetric(prometheus.NewDesc(name, help, nil, labels), kind, value); err == nil {
		s <- metric
	}
}
