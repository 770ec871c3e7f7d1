using System.Diagnostics.CodeAnalysis;
using System.Diagnostics.Tracing;
using Microsoft.AspNetCore.Authorization;
using Orleans.Concurrency;
using Orleans.Streams;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

public interface ICarelessPayer : IReplicatedGrain, IGrainWithStringKey
{
    Task Pay(string style);

    Task PayAndCatch(string style);

    Task PayLater(string route);

    [OneWay]
    Task PayOneWay();

    Task Refuse(string reason);

    Task<int> RefuseWithResult();

    ValueTask<int> RefuseAsValueTask();

    Task Cancel();

    Task Accept();

    [ReadOnly]
    Task<int> Payments();
}

/// <summary>A nested call's failure fails the transaction, unless a grain awaits or ignores the task in which it ends.</summary>
public sealed class UnhandledFailureTests
{
    private readonly ReplicatedGrainTester _tester = new(typeof(CarelessPayer));

    public static TheoryData<string> Careless =>
        [
            "discarded",
            "with a result",
            "value task",
            "helper",
            "helper of a helper",
            "value task helper",
            "helper that throws another exception",
            "cancelled helper",
            "all",
            "all of helpers",
            "any",
            "continued",
            "continued with its result",
            "continued with a helper",
            "iterator",
            "passed on after another failure",
            "second of two",
        ];

    public static TheoryData<string> Careful =>
        [
            "caught",
            "caught later",
            "caught in a discarded helper",
            "caught from a helper",
            "caught from a value task",
            "caught from all",
            "caught after any",
            "caught from an iterator",
            "caught from Result",
            "caught from GetResult",
            "caught from GetResult of an iterator",
            "caught from GetResult during a delivery",
            "caught after a long chain",
            "read by a continuation",
            "ignored",
            "ignored with a result",
            "ignored value task",
            "ignored helper",
            "ignored cancelled helper",
            "ignored all",
        ];

    private ICarelessPayer Ada => _tester.GetGrain<ICarelessPayer>("ada");

    [Theory]
    [MemberData(nameof(Careless))]
    public async Task A_failure_in_a_task_that_nobody_observes_fails_the_transaction(string style)
    {
        var failure = await Assert.ThrowsAnyAsync<Exception>(() => Ada.Pay(style));

        Assert.Matches(@"^CarelessPayer.Pay did not await CarelessPayer\.\w+, .* Ignore\(\)\. No\.$", failure.Message);
        Assert.Equal(0, await Ada.Payments());
    }

    [Theory]
    [MemberData(nameof(Careful))]
    public async Task A_failure_that_is_caught_or_ignored_undoes_only_its_call(string style)
    {
        await Ada.Pay(style);

        Assert.Equal(style.StartsWith("ignored", StringComparison.Ordinal) ? 1 : 11, await Ada.Payments());
        Assert.Equal(0, await _tester.GetGrain<ICarelessPayer>("bob").Payments());
    }

    [Fact]
    public async Task No_calling_grain_can_catch_the_verdict()
    {
        var eve = _tester.GetGrain<ICarelessPayer>("eve");

        var failure = await Assert.ThrowsAnyAsync<Exception>(() => eve.PayAndCatch("helper"));

        Assert.Contains("did not await", failure.Message, StringComparison.Ordinal);
        Assert.Equal((0, 0), (await eve.Payments(), await Ada.Payments()));
    }

    [Theory]
    [InlineData("reminder")]
    [InlineData("one-way call")]
    [InlineData("item")]
    public async Task Scheduled_work_fails_too_and_stays_stored(string route)
    {
        await Ada.PayLater(route);

        var failure = Assert.Throws<PbftOperationException>(_tester.RunScheduledWork);

        Assert.Contains("did not await CarelessPayer.Refuse", failure.Message, StringComparison.Ordinal);
        Assert.Equal(0, await Ada.Payments());
        Assert.Contains("did not await", _tester.Export(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_refused_batch_of_items_fails_although_its_task_is_discarded()
    {
        var failure = await Assert.ThrowsAnyAsync<Exception>(() => Ada.Pay("batch"));

        Assert.Contains("bytes", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task FormatVersion_2_keeps_the_outcomes_of_its_other_builds()
    {
        _tester.FormatVersion = 2;

        foreach (var style in (string[])["discarded", "helper", "continued", "batch"])
            await Ada.Pay(style);

        Assert.Equal(4, await Ada.Payments());
    }

    /// <summary>A tracer or a debugger makes .NET wrap each continuation, in the whole process.</summary>
    [Fact]
    [Trait("Category", "Nightly")]
    public async Task The_verdicts_are_the_same_while_tasks_are_traced()
    {
        using var tracer = new TaskTracer();

        foreach (var style in Careless)
            await Assert.ThrowsAnyAsync<Exception>(() => Ada.Pay(style.Data));
        foreach (var style in Careful)
            await Ada.Pay(style.Data);
    }

    private sealed class TaskTracer : EventListener
    {
        protected override void OnEventSourceCreated(EventSource eventSource)
        {
            if (eventSource.Name == "System.Threading.Tasks.TplEventSource")
                EnableEvents(eventSource, EventLevel.Critical);
        }
    }

    [AllowAnonymous]
    [ImplicitStreamSubscription("careless")]
    internal sealed class CarelessPayer : ReplicatedGrain, ICarelessPayer, IRemindable, IAsyncObserver<string>
    {
        private int _payments;

        private ICarelessPayer Bob => GrainFactory.GetGrain<ICarelessPayer>("bob");

        private IAsyncStream<string> Stream => this.GetStreamProvider("any").GetStream<string>("careless", Key);

        [SuppressMessage("Reliability", "CA2012", Justification = "Discarding the task is the mistake under test.")]
        public Task Pay(string style)
        {
            _payments++;
            return style switch
            {
                "discarded" => Discard(Fail()),
                "with a result" => Discard(Bob.RefuseWithResult()),
                "value task" => Discard(Bob.RefuseAsValueTask()),
                "helper" => Discard(Await(Fail())),
                "helper of a helper" => Discard(Await(Await(Bob.RefuseWithResult()))),
                "value task helper" => Discard(AwaitAsValueTask(Fail())),
                "helper that throws another exception" => Discard(Translate(Fail())),
                "cancelled helper" => Discard(Await(Bob.Cancel())),
                "all" => Discard(Task.WhenAll(Fail(), Task.CompletedTask)),
                "all of helpers" => Discard(Task.WhenAll(Await(Fail()), Await(Fail()))),
                "any" => Await(Any(Fail())),
                "continued" => Fail().ContinueWith(static _ => { }),
                "continued with its result" => Discard(Bob.RefuseWithResult().ContinueWith(static done => done.Result)),
                "continued with a helper" => Fail().ContinueWith(Await),
                "iterator" => Discard(Enumerate()),
                "passed on after another failure" => PassOn(Await(Fail())),
                "second of two" => Discard((Catch(Fail()), Fail())),
                "batch" => Discard(Stream.OnNextBatchAsync(["an item", new('x', 20_000)])),
                "caught" => Catch(Fail()),
                "caught later" => CatchLater(Fail()),
                "caught in a discarded helper" => Discard(Catch(Fail())),
                "caught from a helper" => Catch(Await(Await(Bob.RefuseWithResult()))),
                "caught from a value task" => Catch(AwaitAsValueTask(Bob.RefuseAsValueTask().AsTask()).AsTask()),
                "caught from all" => Catch(Task.WhenAll(Await(Fail()), Bob.Refuse("Another failure."))),
                "caught after any" => CatchAfterAny(Fail()),
                "caught from an iterator" => Catch(Enumerate()),
                "caught from Result" => Block(() => _ = Bob.RefuseWithResult().Result),
                "caught from GetResult" => Block(() => Await(Fail()).GetAwaiter().GetResult()),
                "caught from GetResult of an iterator" => Block(() => Enumerate().GetAwaiter().GetResult()),
                "caught from GetResult during a delivery" => BlockAfterCatching(Fail()),
                "caught after a long chain" => Catch(Chain(Fail())),
                "read by a continuation" => Fail().ContinueWith(done => _payments += done.Exception is null ? 0 : 10),
                "ignored" => Ignore(Fail()),
                "ignored with a result" => Ignore(Bob.RefuseWithResult()),
                "ignored value task" => Ignore(Bob.RefuseAsValueTask().AsTask()),
                "ignored helper" => Ignore(Await(Await(Fail()))),
                "ignored cancelled helper" => Ignore(Await(Bob.Cancel())),
                "ignored all" => Ignore(Task.WhenAll(Fail(), Await(Fail()))),
                _ => throw new ArgumentException(style),
            };
        }

        public async Task PayAndCatch(string style)
        {
            try
            {
                await GrainFactory.GetGrain<ICarelessPayer>("ada").Pay(style);
            }
            catch (OperationRejectedException)
            {
                _payments++;
            }
        }

        public Task PayLater(string route) =>
            route switch
            {
                "reminder" => RegisterOrUpdateReminder("pay", TimeSpan.Zero, Timeout.InfiniteTimeSpan),
                "item" => Stream.OnNextAsync("helper"),
                _ => GrainFactory.GetGrain<ICarelessPayer>(Key).PayOneWay(),
            };

        public Task PayOneWay() => Pay("helper");

        public Task ReceiveReminder(string reminderName, TickStatus status) => Pay("helper");

        public Task OnNextAsync(string item, StreamSequenceToken? token = null) => Pay(item);

        public Task OnErrorAsync(Exception ex) => Task.CompletedTask;

        public Task Refuse(string reason)
        {
            _payments++;
            throw new InvalidOperationException(reason);
        }

        public Task<int> RefuseWithResult() => throw new InvalidOperationException("No.");

        public ValueTask<int> RefuseAsValueTask() => throw new InvalidOperationException("No.");

        public Task Cancel() => throw new OperationCanceledException("No.");

        public Task Accept() => Task.CompletedTask;

        public Task<int> Payments() => Task.FromResult(_payments);

        private static Task Discard<T>(T _) => Task.CompletedTask;

        private static Task Ignore(Task task)
        {
            task.Ignore();
            return Task.CompletedTask;
        }

        private static async Task Await(Task task) => await task;

        private static async ValueTask AwaitAsValueTask(Task task) => await task;

        [Trusted]
        private static Task<Task> Any(Task task) => Task.WhenAny(task, task);

        private static async Task Translate(Task task)
        {
            try
            {
                await task;
            }
            catch (InvalidOperationException failure)
            {
                throw new ArgumentException("Translated.", failure);
            }
        }

        private static Task Chain(Task task)
        {
            for (var i = 0; i < 2 * GrainPrices.MaxDepth; i++)
                task = Await(task);
            return task;
        }

        private Task Fail() => Bob.Refuse("No.");

        private async Task Catch(Task task)
        {
            try
            {
                await task;
            }
            catch (InvalidOperationException failure) when (failure.Message == "No.")
            {
                _payments += 10;
            }
        }

        private async Task CatchLater(Task task)
        {
            await Bob.Accept();
            await Catch(task);
        }

        private async Task CatchAfterAny(Task task) => await Catch(await Any(task));

        private async Task PassOn(Task task)
        {
            await Catch(Fail());
            _ = Await(task);
        }

        private Task Block(Action wait)
        {
            try
            {
                wait();
            }
            catch (Exception failure) when (failure is InvalidOperationException or AggregateException)
            {
                _payments += 10;
            }

            return Task.CompletedTask;
        }

        private async Task BlockAfterCatching(Task task)
        {
            var helper = Await(Await(task)); // it resumes after this method
            try
            {
                await task;
            }
            catch (InvalidOperationException)
            {
                await Block(() => helper.GetAwaiter().GetResult());
            }
        }

        private async Task Enumerate()
        {
            await foreach (var payment in Results())
                _payments += payment;
        }

        private async IAsyncEnumerable<int> Results()
        {
            yield return await Bob.RefuseWithResult();
        }
    }
}
