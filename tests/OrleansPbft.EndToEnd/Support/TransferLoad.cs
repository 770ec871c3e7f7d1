using System.Collections.Concurrent;
using System.Text.Json;
using OrleansPbft.Client;

namespace OrleansPbft.EndToEnd;

/// <summary>The bank workload: transfers between a few replicated grains, and reads of their sum.</summary>
/// <remarks>
/// A transfer also increments a counter in the same transaction, and returns its value. A client takes a new counter
/// after each indeterminate transfer. So the history says exactly how often each transfer may have been executed.
/// </remarks>
internal sealed class TransferLoad(Federation cluster, History history, TimeSpan timeout)
    : Workload(cluster, history, timeout)
{
    /// <summary>The first version of the application. Accounts may be overdrawn, so their sum is 0.</summary>
    public const string FirstVersion = """
        using Orleans.Streams;
        using OrleansPbft;

        return OrleansPbft.PbftHost.Run(args);

        public interface IAccount : IReplicatedGrain, IGrainWithStringKey
        {
            Task<long> Pay(string to, long cents, string counter);
            Task<long> PayByClock(string to, long ticksPerCent, string counter);
            Task<long> Add(long cents);
            Task<long> Sum(int accounts);
            Task<int> Version();
        }

        [GenerateSerializer]
        public sealed class AccountState
        {
            [Id(1)] public long Cents { get; set; }
        }

        [AllowRead(GrainData.Events | GrainData.Changes)]
        public sealed class Account : ReplicatedGrain<AccountState>, IAccount
        {
            public Task<int> Version() => Task.FromResult(1);

            public Task<long> Add(long cents) => Task.FromResult(State.Cents += cents);

            public async Task<long> Pay(string to, long cents, string counter)
            {
                await Add(-cents);
                await GrainFactory.GetGrain<IAccount>(to).Add(cents);
                var count = await GrainFactory.GetGrain<IAccount>(counter).Add(1);
                await this.GetStreamProvider("any").GetStream<KeyValuePair<string, long>>("transfers", "all").OnNextAsync(new(counter, count));
                return count;
            }

            public Task<long> PayByClock(string to, long ticksPerCent, string counter) =>
                Pay(to, MachineTicks() / ticksPerCent % 1_000_000, counter);

            [Trusted]
            private static long MachineTicks() => DateTimeOffset.Now.Ticks;

            public async Task<long> Sum(int accounts)
            {
                long sum = 0;
                for (var i = 0; i < accounts; i++)
                    sum += await GrainFactory.GetGrain<IAccount>($"{i}").Add(0);
                return sum;
            }
        }
        """;

    private const int SumEvery = 10;
    private const int ByClockEvery = 7;

    private readonly int[] _calls = new int[Processes];
    private readonly int[] _indeterminate = new int[Processes];
    private readonly ConcurrentDictionary<string, bool> _counters = [];

    /// <summary>The second version keeps euros. It migrates each state when it is next used.</summary>
    public static string SecondVersion { get; } =
        FirstVersion
            .Replace("FromResult(1)", "FromResult(2)", StringComparison.Ordinal)
            .Replace(
                "Cents { get; set; }",
                "Cents { get; set; }\n[Id(2)] public decimal? Euros { get; set; }",
                StringComparison.Ordinal
            )
            .Replace(
                "Task.FromResult(State.Cents += cents);",
                "Task.FromResult((long)((State.Euros = (State.Euros ?? State.Cents / 100m) + cents / 100m) * 100));",
                StringComparison.Ordinal
            );

    /// <summary>
    /// Whether some transfers take their amount from each machine's own clock. Such a transfer fails, or is executed
    /// with an amount on which f + 1 replicas agree by chance. The same checks hold either way.
    /// </summary>
    public bool ReadsClocks { get; init; }

    protected override bool ExpectsNotAgreed => ReadsClocks;

    protected override TimeSpan Pause { get; } = TimeSpan.FromMilliseconds(200);

    /// <summary>Finds sums that are not 0, and transfers that were lost or executed twice.</summary>
    public static IEnumerable<string> Check(Operation[] history)
    {
        foreach (
            var sum in history.Where(static operation =>
                operation is { Function: Function.Sum, Output: long and not 0 }
            )
        )
            yield return $"Bank: the accounts do not add up to 0: {sum}";

        var counters = history
            .Where(static operation => operation.Function is Function.Transfer or Function.Balance)
            .GroupBy(static operation => operation.Input is Transfer transfer ? transfer.Counter : operation.Input);
        foreach (var operations in counters)
        {
            var (least, most) = (0L, 0L);
            foreach (var operation in operations)
            {
                if (operation is { Function: Function.Transfer, Outcome: not Outcome.Fail })
                    (least, most) = (operation.Outcome == Outcome.Ok ? least + 1 : least, most + 1);
                if (operation.Output is long count && (count < least || count > most))
                {
                    yield return $"Bank: {least} to {most} transfers were executed, and not {count}: {operation}";
                    break;
                }
            }
        }
    }

    /// <summary>
    /// Finds deterministic calls on which the replicas did not agree. That may happen only if a correct replica could
    /// not finish the call.
    /// </summary>
    /// <param name="interruptions">The periods in which silos were killed or paused, or had a quarantine.</param>
    public static IEnumerable<string> CheckAgreement(
        Operation[] history,
        IEnumerable<(TimeSpan Began, TimeSpan Ended)> interruptions
    ) =>
        from operation in history
        where operation.IsNotAgreed() && operation.Input is not Transfer { TicksPerCent: not null }
        where !interruptions.Any(period => period.Began <= operation.Completed && operation.Invoked <= period.Ended)
        select $"Agreement: a deterministic call has failed: {operation}";

    /// <summary>Finds the counters of which a copy lacks a transfer that a client has seen.</summary>
    public static IEnumerable<string> FindMissing(
        Operation[] history,
        IReadOnlyDictionary<string, long> copy,
        string checker
    ) =>
        history
            .Where(static operation => operation is { Function: Function.Transfer or Function.Balance, Output: long })
            .GroupBy(
                static operation => operation.Input is Transfer transfer ? transfer.Counter : (string)operation.Input,
                static operation => (long)operation.Output
            )
            .Where(seen => copy.GetValueOrDefault(seen.Key) < seen.Max())
            .Select(seen =>
                $"{checker}: {seen.Key} is {copy.GetValueOrDefault(seen.Key)}, and a client has seen {seen.Max()}."
            );

    protected override async Task StepAsync(Caller caller)
    {
        var own = caller.Process;
        if (++_calls[own] % SumEvery == 0)
        {
            await SumAsync(caller);
            return;
        }

        var transfer = new Transfer(
            $"{own}",
            $"{(own + 1) % Processes}",
            own + 1,
            $"counter-{own}-{_indeterminate[own]}"
        );

        // With a fine clock all replicas differ. With a coarse clock some agree, and outvote the others.
        if (ReadsClocks && _calls[own] % ByClockEvery == 0)
            transfer = transfer with { Cents = 0, TicksPerCent = own % 2 == 0 ? 1 : TimeSpan.TicksPerMillisecond };
        var method = transfer.TicksPerCent is null ? "Pay" : "PayByClock";
        _counters[transfer.Counter] = true;
        var operation = await caller.InvokeAsync(Function.Transfer, transfer, client =>
            CallAsync(
                client,
                transfer.From,
                method,
                transfer.To,
                transfer.TicksPerCent ?? transfer.Cents,
                transfer.Counter
            )
        );
        if (operation.Outcome == Outcome.Info)
            _indeterminate[own]++;
    }

    protected override IEnumerable<Task<Operation>> FinalReads(Caller caller)
    {
        foreach (var counter in _counters.Keys)
            yield return caller.InvokeAsync(Function.Balance, counter, client => CallAsync(client, counter, "Add", 0));
        yield return SumAsync(caller);
    }

    private static Task<Operation> SumAsync(Caller caller) =>
        caller.InvokeAsync(Function.Sum, Processes, static client => CallAsync(client, "auditor", "Sum", Processes));

    private static async Task<object> CallAsync(PbftClient client, string key, string method, params object[] arguments)
    {
        var answer = await new GrainClient(client).AskAsync(
            new(
                "Account",
                key,
                method,
                [.. arguments.Select(static argument => JsonSerializer.SerializeToElement(argument))]
            ),
            isReadOnly: false,
            CancellationToken.None
        );
        return answer.Value.GetInt64();
    }

    /// <param name="TicksPerCent">If not null, the amount comes from the machine's clock, at this resolution.</param>
    internal sealed record Transfer(string From, string To, long Cents, string Counter, long? TicksPerCent = null);
}
