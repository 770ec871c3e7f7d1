using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services;

namespace OrleansPbft.Simulator.Epochs;

/// <summary>
/// One attempt to get a receipt. The real <see cref="ReceiptCollector.Answers"/> assembles the receipt from the
/// replies.
/// </summary>
internal sealed class ReceiptPoll
{
    private readonly EpochRun _run;
    private readonly ClusterInfo _cluster;
    private readonly long _index;
    private readonly ReceiptCollector.Answers _answers;
    private ReplicaSet _answered;
    private bool _isDone;

    public ReceiptPoll(EpochRun run, ClusterInfo cluster, ClientSigner signer, long number, long index)
    {
        (_run, _cluster, _index, _answers) = (run, cluster, index, new(index));
        ReadOnlyMemory<byte>[] operations = [.. _answers.Commands.Select(static command => command.Encode())];
        Message = signer.SignRead(number, cluster.Address(operations, cluster.IndexOfService(ILedger.ServiceName)));
    }

    public Read Message { get; }

    public void OnReply(ReadReply reply, bool isOfFaulty)
    {
        if (
            reply.Status != ReadStatus.Answered
            || !OperationResults.TryRead(reply.Results, out var results)
            || (isOfFaulty && results.Length != _answers.Commands.Length)
            || _answered.Contains(reply.Sender)
        )
            return;
        _answered = _answered.With(reply.Sender);
        var (member, ledger) = (_cluster.Configuration!.Members[reply.Sender.Index], _run.Ledger!);
        _run.Checker.Require(
            isOfFaulty
                || results.All(static result => result.Status is ExecutionStatus.Done or ExecutionStatus.Rejected),
            $"Ledger: {member.Name} fails on entry {_index}."
        );
        if (results[0].Status == ExecutionStatus.Rejected)
            return;
        if (!isOfFaulty)
        {
            ledger.Signed(member, _index, results[0].Data.Span[..EnvelopeEncoding.SignatureBytes]);
            ledger.Answered(member, Message.Client, _index, EntryPart.Read(results[1].Data));
        }

        EpochCertificate[] epochs = [.. _run.Checker.History.UpTo(_cluster.Epoch).Certificates];
        if (_isDone || _answers.Add(_cluster, epochs, reply.Sender, results) is not { } receipt)
            return;
        _isDone = true;
        ledger.Collected(receipt);
    }
}
