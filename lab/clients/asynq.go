package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/hibiken/asynq"
)

// asynqRunner runs the steps that test the job queue asynq.
type asynqRunner struct{ redis asynq.RedisClientOpt }

func newAsynqRunner(addr string) asynqRunner {
	return asynqRunner{asynq.RedisClientOpt{Addr: addr}}
}

// run runs the step with the given name.
func (p asynqRunner) run(step string) {
	map[string]func(asynqRunner){
		"work":     asynqRunner.work,
		"cancel":   asynqRunner.cancel,
		"group":    asynqRunner.group,
		"periodic": asynqRunner.periodic,
	}[step](p)
}

// serve starts a worker, which runs until the returned function is called.
func (p asynqRunner) serve(config asynq.Config, handlers map[string]asynq.HandlerFunc) (stop func()) {
	config.Concurrency, config.LogLevel = 5, asynq.FatalLevel
	config.DelayedTaskCheckInterval = 50 * time.Millisecond
	config.RetryDelayFunc = func(int, error, *asynq.Task) time.Duration { return 0 }
	mux := asynq.NewServeMux()
	for name, handle := range handlers {
		mux.HandleFunc(name, handle)
	}
	server := asynq.NewServer(p.redis, config)
	if err := server.Start(mux); err != nil {
		panic(err)
	}
	return server.Shutdown
}

// workHandlers has the functions that execute the jobs of asynqRunner.work. "double" doubles a number,
// "third" succeeds at the third attempt, "late" returns the time, and "never" always fails.
var workHandlers = map[string]asynq.HandlerFunc{
	"double": func(_ context.Context, t *asynq.Task) error {
		n, err := strconv.Atoi(string(t.Payload()))
		return errors.Join(err, writeResult(t, n*2))
	},
	"third": func(ctx context.Context, t *asynq.Task) error {
		if n, _ := asynq.GetRetryCount(ctx); n < 2 {
			return errors.New("again")
		}
		return writeResult(t, "third")
	},
	"late":  func(_ context.Context, t *asynq.Task) error { return writeResult(t, time.Now().UnixMilli()) },
	"never": func(context.Context, *asynq.Task) error { return fmt.Errorf("on purpose: %w", asynq.SkipRetry) },
}

func writeResult(t *asynq.Task, value any) error {
	_, err := fmt.Fprint(t.ResultWriter(), value)
	return err
}

// work is the step that runs jobs of two queues, with results, retries, failures, delays and unique jobs.
func (p asynqRunner) work() {
	client, inspector := asynq.NewClient(p.redis), asynq.NewInspector(p.redis)
	defer client.Close()
	defer inspector.Close()
	defer p.serve(asynq.Config{Queues: map[string]int{"high": 5, "low": 1}}, workHandlers)()

	enqueue := func(name, payload, queue string, options ...asynq.Option) *asynq.TaskInfo {
		return must(client.Enqueue(asynq.NewTask(name, []byte(payload)), append(options, asynq.Queue(queue), asynq.Retention(time.Minute))...))
	}
	ended := func(job *asynq.TaskInfo) *asynq.TaskInfo {
		untilTrue(job.Type+" ends", func() bool {
			job = must(inspector.GetTaskInfo(job.Queue, job.ID))
			return job.State == asynq.TaskStateCompleted || job.State == asynq.TaskStateArchived
		})
		return job
	}
	due := time.Now().Add(time.Second)
	late := enqueue("late", "", "low", asynq.ProcessAt(due), asynq.Unique(time.Minute))
	if _, err := client.Enqueue(asynq.NewTask("late", []byte{}), asynq.Queue("low"), asynq.Unique(time.Minute)); !errors.Is(err, asynq.ErrDuplicateTask) {
		panic(fmt.Sprint("a second unique job: ", err))
	}
	var jobs []*asynq.TaskInfo
	for i := range 100 {
		jobs = append(jobs, enqueue("double", strconv.Itoa(i), []string{"high", "low"}[i%2]))
	}
	third, never := enqueue("third", "", "high"), enqueue("never", "", "high")
	for i, job := range jobs {
		same[any](strconv.Itoa(i*2))(ended(job).Result, nil)
	}
	same[any]("third")(ended(third).Result, nil)
	same[any]("on purpose: skip retry for the task")(ended(never).LastErr, nil)
	if done := must(strconv.ParseInt(string(ended(late).Result), 10, 64)); done < due.UnixMilli()-1000 { // asynq rounds times to whole seconds
		panic("a delayed job ran too early")
	}
	same[any]("2")(len(must(inspector.Queues())), nil)
	same[any]("1")(len(must(inspector.Servers())), nil)
	same[any]("1")(must(inspector.GetQueueInfo("high")).Archived, nil)
}

// cancel stops a running job. To do this, asynq uses PUBLISH to send a message to the worker.
func (p asynqRunner) cancel() {
	client, inspector := asynq.NewClient(p.redis), asynq.NewInspector(p.redis)
	defer client.Close()
	defer inspector.Close()
	cancelled := make(chan error, 1)
	defer p.serve(asynq.Config{Queues: map[string]int{"cancel": 1}}, map[string]asynq.HandlerFunc{
		"linger": func(ctx context.Context, _ *asynq.Task) error {
			select {
			case <-ctx.Done():
				cancelled <- ctx.Err()
			case <-time.After(20 * time.Second):
				cancelled <- nil
			}
			return asynq.SkipRetry
		},
	})()
	job := must(client.Enqueue(asynq.NewTask("linger", nil), asynq.Queue("cancel")))
	untilTrue("the job is cancelled", func() bool { // repeated, because the worker may not have subscribed yet
		if err := inspector.CancelProcessing(job.ID); err != nil {
			panic(err)
		}
		return len(cancelled) > 0
	})
	same[any]("context canceled")(<-cancelled, nil)
}

// group creates several jobs, which asynq merges into one before it runs them.
func (p asynqRunner) group() {
	client := asynq.NewClient(p.redis)
	defer client.Close()
	for i := range 5 {
		must(client.Enqueue(asynq.NewTask("part", []byte(strconv.Itoa(i))), asynq.Queue("group"), asynq.Group("all")))
	}
	sizes := make(chan int, 10)
	defer p.serve(asynq.Config{
		Queues: map[string]int{"group": 1}, GroupMaxSize: 5, GroupGracePeriod: time.Second,
		GroupAggregator: asynq.GroupAggregatorFunc(func(_ string, parts []*asynq.Task) *asynq.Task {
			return asynq.NewTask("whole", []byte(strconv.Itoa(len(parts))))
		}),
	}, map[string]asynq.HandlerFunc{"whole": func(_ context.Context, t *asynq.Task) error {
		n, err := strconv.Atoi(string(t.Payload()))
		sizes <- n
		return err
	}})()
	same[any]("5")(<-sizes, nil)
}

// periodic runs a scheduler that enqueues a job every second.
func (p asynqRunner) periodic() {
	scheduler := asynq.NewScheduler(p.redis, &asynq.SchedulerOpts{LogLevel: asynq.FatalLevel})
	must(scheduler.Register("@every 1s", asynq.NewTask("tick", nil), asynq.Queue("periodic")))
	ticks := make(chan bool, 100)
	defer p.serve(asynq.Config{Queues: map[string]int{"periodic": 1}}, map[string]asynq.HandlerFunc{
		"tick": func(context.Context, *asynq.Task) error { ticks <- true; return nil },
	})()
	if err := scheduler.Start(); err != nil {
		panic(err)
	}
	defer scheduler.Shutdown()
	<-ticks
	<-ticks
}
