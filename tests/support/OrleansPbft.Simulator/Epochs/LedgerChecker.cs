using System.Security.Cryptography;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>Checks that there is one ledger, that it only grows, and that a receipt proves what was executed.</summary>
/// <remarks>It copies each entry from the first replica that has it, forgets nothing, and computes the roots by itself.</remarks>
internal sealed class LedgerChecker(EpochChecker epochs, EpochReport report)
{
    private readonly ClusterInfo _founding = new(epochs.History.Founding);
    private readonly List<(LedgerEntry Entry, long Epoch, Digest Root)> _log = [];
    private readonly Stack<Digest> _subtrees = []; // roots of the complete subtrees, the smallest on top
    private readonly HashSet<long> _acknowledged = [];

    /// <summary>What the most advanced replica retains.</summary>
    public LedgerRange Range { get; private set; } = new(0, 0);

    /// <summary>
    /// Copies the entries that a replica's step has added to the ledger, and computes the Merkle root after each entry.
    /// </summary>
    public void Stepped(long epoch, LedgerService ledger)
    {
        while (_log.Count < ledger.Range.Count)
        {
            var (leaf, _, body) = EntryPart.Read(ledger.Inspect(new ReadEntry(_log.Count, 0).Encode()));
            var node = leaf.Hash;
            for (var before = _log.Count; before % 2 == 1; before /= 2)
                node = MerkleLog.HashChildren(_subtrees.Pop(), node);
            _subtrees.Push(node);
            var root = _subtrees.Aggregate(static (right, left) => MerkleLog.HashChildren(left, right));
            _log.Add((LedgerEntry.Of(_log.Count, leaf, body), epoch, root));
            Range = ledger.Range;
        }
    }

    /// <summary>
    /// Checks that a result which a client has accepted matches its ledger entry. The operation's first byte addresses
    /// its service.
    /// </summary>
    public void Acknowledged(ClientId client, ReadOnlyMemory<byte> operation, OperationResult result)
    {
        var index = result.LedgerIndex ?? long.MaxValue;
        var service = _founding.Services[ServiceAddress.Find(operation.Span, _founding.Services.Count)!.Value];
        if (result.LedgerIndex is null && IsUnprivileged(service, operation.Span[1..], result))
            return; // the ledger records only a limited amount of unprivileged calls
        epochs.Require(
            index < _log.Count
                && _acknowledged.Add(index)
                && _log[(int)index].Entry is { Call: { } call } entry
                && (entry.Client, call.Service, call.Result.Status) == (client, service, result.Status)
                && call.Operation.Span.SequenceEqual(
                    call.IsAbridged ? SHA256.HashData(operation.Span[1..]) : operation.Span[1..]
                )
                && (
                    call.IsAbridged
                        ? result.Data.Span.StartsWith(call.Result.Data.Span)
                        : result.Data.Span.SequenceEqual(call.Result.Data.Span)
                ),
            $"Ledger: a call has the index {result.LedgerIndex}, but that is not its entry."
        );
        report.Count(EpochWitness.CallsFoundInLedger);
        if (service == ILedger.ServiceName && result.Status == ExecutionStatus.Done)
            report.Count(EpochWitness.BodiesErased);
    }

    /// <summary>
    /// Checks a correct replica's signature of the ledger root after the entry at <paramref name="index"/>.
    /// </summary>
    public void Signed(Member member, long index, ReadOnlySpan<byte> signature)
    {
        epochs.Require(index < _log.Count, $"Ledger: {member.Name} signed entry {index}, which nobody has executed.");
        var note = new LedgerCheckpoint(LedgerCheckpoint.OriginOf(_founding.Id), index + 1, _log[(int)index].Root);
        epochs.Require(
            note.TryAdd(member.VotingKey, signature) is not null,
            $"Ledger: {member.Name} signed another root for {index + 1} entries."
        );
        if (_founding.Configuration!.Find(member.Name) is null && _log[(int)index].Epoch == 0)
            report.Count(EpochWitness.FirstEpochSignedByNewMember);
    }

    /// <summary>Checks that a correct replica sends an entry's body only to a client that may read the body.</summary>
    /// <remarks>A faulty replica can send any body to any client, so a receipt may still contain the body.</remarks>
    public void Answered(Member member, ClientId client, long index, EntryPart answer)
    {
        var entry = _log[(int)index].Entry;
        var isErasure = entry.Call is { Service: ILedger.ServiceName, Result.Status: ExecutionStatus.Done };
        var isPoll =
            entry.Call is { Service: GrainCall.Service } call
            && call.Operation.Span.SequenceEqual(GrainCall.Remind.Encode());
        epochs.Require(
            answer.Part.IsEmpty || entry.Client == client || isErasure || isPoll,
            $"Access: {member.Name} has sent the body of entry {index} to another client."
        );
    }

    /// <summary>Checks a receipt that a client has assembled from the replicas' answers.</summary>
    public void Collected(Receipt receipt)
    {
        var proven = Receipt.Verify(receipt.ToString(), _founding);
        var (entry, epoch, _) = _log[(int)receipt.Index];
        epochs.Require(
            proven.Entry with { Call = null } == entry with { Call = null }
                && (proven.Entry.Call is null || $"{proven.Entry.Call}" == $"{entry.Call}"),
            $"Ledger: the receipt of entry {entry.Index} proves another call."
        );
        report.Count(proven.Entry.Call is null ? EpochWitness.ReceiptsWithoutBody : EpochWitness.ReceiptsWithBody);
        if (epoch < proven.Epoch)
            report.Count(EpochWitness.ReceiptsOfEarlierEpoch);
        if (Range.First > 0)
            report.Count(EpochWitness.ReceiptsAfterPruning);
    }

    /// <summary>Checks that a receipt which was forged with stolen keys does not verify.</summary>
    public void Forged(Receipt receipt)
    {
        try
        {
            Receipt.Verify(receipt.ToString(), _founding);
        }
        catch (InvalidDataException)
        {
            report.Count(EpochWitness.FalseReceipts);
            return;
        }

        epochs.Require(false, "Ledger: stolen keys have signed a receipt that verifies.");
    }

    private static bool IsUnprivileged(string service, ReadOnlySpan<byte> operation, OperationResult result) =>
        result.Status != ExecutionStatus.Done
        || service == GrainCall.Service // a GrainCaller knows which of its calls must have an entry
        || (
            service == IConfigurationService.ServiceName
            && JsonSerializer.Deserialize(operation, EpochJson.Default.ConfigurationCommand) is ReadMember
        );
}
