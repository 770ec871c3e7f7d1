using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using OrleansPbft.Core;
using OrleansPbft.Services;
using OrleansPbft.Simulator.Checkers;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>Checks that all epochs together behave like one correct counter.</summary>
/// <remarks>
/// Each call adds a unique positive amount. So the amount identifies the call, and a value of the counter identifies a
/// point in the history.
/// </remarks>
internal sealed class EpochChecker(ClusterFile founding, VirtualTime time, EpochReport report)
{
    private readonly Dictionary<SequenceNumber, (long Epoch, Digest Digest)> _batches = [];
    private readonly Dictionary<long, (long Epoch, SequenceNumber Sequence, int Position, long Value)> _calls = [];
    private readonly HashSet<long> _values = [0];
    private readonly Dictionary<long, DoubleVoteChecker> _votes = []; // by epoch
    private readonly Dictionary<long, SequenceNumber> _lastExecuted = []; // by epoch
    private readonly HashSet<PublicKey> _withoutJournal = [];

    /// <summary>The epochs that correct replicas have certified.</summary>
    public ClusterFile History { get; private set; } = founding;

    /// <summary>The value after all calls that any replica has executed.</summary>
    public long Value { get; private set; }

    /// <summary>The newest value that any client has seen.</summary>
    public long Seen { get; private set; }

    private int Interval => History.Founding.Options.CheckpointInterval;

    /// <summary>
    /// Fails the run unless the condition holds, even if the caller is a replica that catches exceptions.
    /// </summary>
    public void Require([DoesNotReturnIf(false)] bool holds, string problem)
    {
        if (holds)
            return;
        var failure = new SimulationFailedException(problem);
        time.Fail(failure);
        throw failure;
    }

    /// <summary>A replica is the first to certify the end of its epoch.</summary>
    public void Certified(string member, ClusterFile file)
    {
        var ended = History.Current.Epoch;
        RequireTrueHistory(member, file.UpTo(ended));
        Require(file.Current.Epoch == ended + 1, $"One successor: {member} knows epochs that nobody has run.");
        History = file;
        report.Count(EpochWitness.EpochsEnded);
        Require(
            _lastExecuted[ended].RoundUp(Interval) == file.Start.Sequence,
            $"Agreement: epoch {ended} ends at {file.Start.Sequence}, but its last batch is {_lastExecuted[ended]}."
        );
    }

    public void RequireTrueHistory(string who, ClusterFile file)
    {
        RequireTrueHistory(who, file.Current);
        Require(
            file.Start == History.UpTo(file.Current.Epoch).Start,
            $"One successor: {who} starts epoch {file.Current.Epoch} from another state."
        );
    }

    public void RequireTrueHistory(string who, ClusterConfiguration configuration) =>
        Require(
            History.Configurations.ElementAtOrDefault((int)configuration.Epoch)?.Digest == configuration.Digest,
            $"One successor: {who} has a configuration of epoch {configuration.Epoch} that was not agreed."
        );

    public void Executed(string member, long epoch, SequenceNumber sequence, Digest digest)
    {
        _batches.TryAdd(sequence, (epoch, digest));
        Require(_batches[sequence] == (epoch, digest), $"Agreement: {member} executed another batch at {sequence}.");
        var last = _lastExecuted.GetValueOrDefault(epoch, History.UpTo(epoch).Start.Sequence);
        if (sequence <= last)
            return;
        Require(
            sequence == last.Next && epoch == History.Current.Epoch,
            $"Agreement: {member} executed {sequence} after {last} in epoch {epoch} of {History.Current.Epoch}."
        );
        _lastExecuted[epoch] = sequence;
    }

    /// <summary>Checks that the state which a replica begins to fetch can exist.</summary>
    public void Fetches(string member, SequenceNumber sequence) =>
        Require(
            _batches.Keys.Any(executed => executed.RoundUp(Interval) >= sequence),
            $"Agreement: {member} wants the state at {sequence}, which nobody has executed."
        );

    public void Applied(long epoch, in OperationContext context, ReadOnlySpan<byte> operation)
    {
        var amount = BinaryPrimitives.ReadInt64LittleEndian(operation);
        if (amount == 0)
            return; // an ordered read
        if (_calls.TryAdd(amount, (epoch, context.Sequence, context.Position, Value + amount)))
            _values.Add(Value += amount);
        var first = _calls[amount];
        Require(
            (first.Sequence, first.Position) == (context.Sequence, context.Position),
            $"At most once: call {amount} ran at {first.Sequence} and at {context.Sequence}."
        );
    }

    public void Acknowledged(long epoch, long amount, long value)
    {
        Require(
            _calls.TryGetValue(amount, out var call) && call.Value == value,
            $"Results: call {amount} returned {value}, which no correct replica computed for it."
        );
        Seen = Math.Max(Seen, value);
        report.Count(EpochWitness.CallsAcknowledged);
        if (call.Epoch < epoch)
            report.Count(EpochWitness.CallsAnsweredByLaterEpoch);
    }

    /// <summary>A read has returned. It began when <see cref="Seen"/> was <paramref name="seenBefore"/>.</summary>
    public void Read(long seenBefore, long value)
    {
        Require(_values.Contains(value), $"Results: a read returned {value}, which the counter never was.");
        Require(value >= seenBefore, $"Stale read: it returned {value} after a client had seen {seenBefore}.");
        Seen = Math.Max(Seen, value);
    }

    public void Sent(long epoch, ReplicaId replica, in Input message)
    {
        _votes.TryAdd(epoch, new(new()));
        _votes[epoch].Sent(replica, message);
    }

    /// <summary>Notes that the journal with this key's votes is lost, so the key must never vote again.</summary>
    public void LostJournalOf(PublicKey key) => _withoutJournal.Add(key);

    public void Votes(string member, PublicKey key) =>
        Require(!_withoutJournal.Contains(key), $"Double vote: {member} uses a key whose journal was lost.");
}
