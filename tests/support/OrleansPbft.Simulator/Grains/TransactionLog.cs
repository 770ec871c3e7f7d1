using System.Text.Json;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Epochs;

namespace OrleansPbft.Simulator.Grains;

/// <summary>A transaction that has committed.</summary>
internal sealed record CommittedTransaction(
    EventPosition Position,
    ClusterConfiguration Epoch,
    TransactionRecord Record
)
{
    public SequenceNumber Sequence => Position.Sequence;

    public DateTimeOffset Time => Record.Attempt.Time;
}

/// <summary>Checks that all replicas have one history of transactions, also after restarts and state transfers.</summary>
/// <param name="onCommitted">Gets each transaction once, from the first replica that has executed it.</param>
internal sealed class TransactionLog(EpochChecker checker, Action<CommittedTransaction> onCommitted)
{
    private readonly List<GrainEventDocument> _events = [];
    private SequenceNumber _lastExecuted;

    /// <summary>A hash of all transactions, with their positions, times and random ids.</summary>
    public long Hash { get; private set; }

    public SequenceNumber LastChanged => _events.LastOrDefault()?.Position.Sequence ?? default;

    /// <summary>Compares a replica's newest events with the history, and adds those that no replica had before.</summary>
    /// <param name="compared">Up to where this replica was compared before.</param>
    /// <param name="readAfter">Reads the replica's events after a position, or all of them.</param>
    public void Compare(
        string member,
        ClusterConfiguration epoch,
        SequenceNumber compared,
        SequenceNumber executed,
        Func<EventPosition?, List<GrainEventDocument>> readAfter
    )
    {
        var first = CountUpTo(compared);
        var known = _events[first..CountUpTo(executed)];
        var found = readAfter(first == 0 ? null : _events[first - 1].Position);
        checker.Require(
            found
                .TakeWhile(own => own.Position.Sequence <= _lastExecuted)
                .Select(TextOf)
                .SequenceEqual(known.Select(TextOf)),
            $"One state: {member} has other transactions than its peers between {compared} and {executed}."
        );
        foreach (var added in found.Skip(known.Count))
        {
            _events.Add(added);
            Hash = AccountState.Mix(Hash, TextOf(added));
            onCommitted(new(added.Position, epoch, added.Data.Deserialize<TransactionRecord>(AccountCalls.Json)!));
        }

        if (executed > _lastExecuted)
            _lastExecuted = executed;
    }

    private static string TextOf(GrainEventDocument published) => $"{published.Position} {published.Data}";

    private int CountUpTo(SequenceNumber sequence) =>
        _events.FindLastIndex(published => published.Position.Sequence <= sequence) + 1;
}
