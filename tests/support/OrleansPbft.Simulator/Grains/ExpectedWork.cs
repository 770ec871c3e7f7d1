using OrleansPbft.Simulator.Endorsements;
using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Grains;

/// <summary>A transaction that the model allows to run once.</summary>
/// <param name="Origin">The client that has caused it, directly or through other work.</param>
internal sealed record WorkItem(Trigger Trigger, int Account, Script Script, ClientId Origin)
{
    /// <summary>The transaction that has scheduled the work; null for a client's call.</summary>
    public CommittedTransaction? Cause { get; init; }

    public DateTimeOffset NotBefore { get; init; }

    /// <summary>False if a reminder, a stream or a callback lies between the origin and this work.</summary>
    public bool HasCaller
    {
        get => field && Trigger is Trigger.Client or Trigger.OneWayCall;
        init;
    } = true;

    /// <summary>Names the work among which this work must stay in order; null if no order is promised.</summary>
    public string? Channel { get; init; }

    /// <summary>What else the model checks and does when the work runs, before the script's steps.</summary>
    public Action<CommittedTransaction>? OnRun { get; init; }

    public string Name => Script.Name;

    public override string ToString() => $"{Trigger} {Name} of account {Account}";
}

/// <summary>Checks that each transaction was asked for, and runs once, not too early, and in its promised order.</summary>
internal sealed class ExpectedWork(EpochChecker checker, OutcomeChecker outcomes, EpochReport report)
{
    private readonly Dictionary<string, WorkItem> _waiting = [];
    private readonly Dictionary<string, CommittedTransaction> _done = [];
    private readonly Dictionary<string, List<WorkItem>> _channels = []; // with the work that has run
    private readonly HashSet<string> _optional = [];

    /// <summary>The work that must still run.</summary>
    public IEnumerable<WorkItem> Owed => _waiting.Values.Where(work => !_optional.Contains(work.Name));

    /// <summary>The one-way calls that fail, and must therefore stay stored. Each subscriber has an error handler.</summary>
    public int FailingCalls { get; private set; }

    public CommittedTransaction? FindDone(string name) => _done.GetValueOrDefault(name);

    public void Add(WorkItem work)
    {
        if (work.Channel is { } channel)
        {
            _channels.TryAdd(channel, []);
            if (_channels[channel].Exists(IsWaiting))
                report.Count(GrainWitness.WorkQueuedInOrder);
            _channels[channel].Add(work);
        }

        // A transaction that fails must leave no record.
        if (work.Script.Ending is Ending.Returns or Ending.ThrowsAtFirst)
            _waiting.Add(work.Name, work);
        else if (work.Trigger == Trigger.OneWayCall)
            FailingCalls++;
    }

    /// <returns>False if no such work was waiting.</returns>
    public bool Cancel(string name) => _waiting.Remove(name);

    /// <summary>Allows the runtime to drop the work that waits in a channel. Returns false if there is none.</summary>
    public bool MakeOptional(string channel)
    {
        var waiting = _channels.GetValueOrDefault(channel, []).FindAll(IsWaiting);
        _optional.UnionWith(waiting.Select(static work => work.Name));
        return waiting.Count > 0;
    }

    /// <summary>Checks that a transaction was allowed to run, and returns its work.</summary>
    public WorkItem Take(CommittedTransaction entry)
    {
        var attempt = entry.Record.Attempt;
        checker.Require(
            _done.TryAdd(attempt.Name, entry),
            $"Exactly once: {attempt.Trigger} {attempt.Name} ran at {_done[attempt.Name].Position} and at {entry.Position}."
        );
        checker.Require(
            _waiting.Remove(attempt.Name, out var work)
                && (work.Trigger, work.Account) == (attempt.Trigger, attempt.Account),
            $"Validity: {attempt} has committed, but it was rolled back, cancelled, or never asked for."
        );
        checker.Require(
            attempt.Time >= work.NotBefore,
            $"Too early: {work} ran {work.NotBefore - attempt.Time} before its time."
        );
        if (work.Channel is { } channel)
            RequireOrder(_channels[channel], work);
        report.Count(Enum.Parse<GrainWitness>($"Ran{work.Trigger}"));
        if (work.Cause?.Epoch.Epoch < entry.Epoch.Epoch && work.Trigger != Trigger.StreamError)
            report.Count(Enum.Parse<GrainWitness>($"{work.Trigger}AcrossEpochs"));
        if (work.Script.Ending == Ending.ThrowsAtFirst && outcomes.WasTriedBefore(work.Name, work.Script.ThrowsUntil))
            report.Count(GrainWitness.FailedWorkRetried);
        return work;
    }

    private bool IsWaiting(WorkItem work) => _waiting.ContainsKey(work.Name);

    private void RequireOrder(List<WorkItem> channel, WorkItem running)
    {
        for (var index = 0; channel[index].Name != running.Name; index++)
        {
            var earlier = channel[index];
            if (!IsWaiting(earlier))
                continue;
            if (MayBePostponed(channel, index))
                report.Count(GrainWitness.DisputedWorkOvertaken);
            else
                checker.Require(
                    _optional.Contains(earlier.Name) && Cancel(earlier.Name),
                    $"Order: {running} has overtaken {earlier}."
                );
        }
    }

    /// <summary>
    /// The exception to the order: disputed work, and the one-way calls of the same origin that were waiting directly
    /// behind a disputed call.
    /// </summary>
    private bool MayBePostponed(List<WorkItem> channel, int index)
    {
        var work = channel[index];
        return channel
            .Take(index)
            .Reverse()
            .TakeWhile(earlier => work.Trigger == Trigger.OneWayCall && earlier.Origin == work.Origin)
            .Prepend(work)
            .SelectMany(suspect => outcomes.DisputesOf(suspect.Name))
            .Any(sequence => sequence >= work.Cause!.Sequence);
    }
}
