namespace OrleansPbft.Core;

/// <content>Reads without ordering: rule C-7, ADR 0009. <see cref="QuorumRead"/> says what a client makes of the answers.</content>
internal sealed partial class Replica
{
    private readonly ReadAdmission _readAdmission;
    private readonly Queue<WaitingRead> _waitingReads = []; // in the order of their arrival, and so of what they wait for
    private SequenceNumber _highestPrepared;
    private long _waitingReadBytes;

    /// <summary>The highest sequence number that was ever prepared or executed here, in any view. It never goes down.</summary>
    /// <remarks>Every write that any client knows of was prepared by q replicas. Each of them must go on naming that number, even if a view change
    /// drops something that was prepared and not executed: nothing else keeps a read from an older state (C-7). A number that is too high costs reads
    /// their short cut. One that is too low makes them wrong.</remarks>
    public SequenceNumber HighestPrepared => _highestPrepared > LastExecuted ? _highestPrepared : LastExecuted;

    /// <summary>True when the state here comes from executing the agreed order, and no prepared number is forgotten. Otherwise reads
    /// get no answer (K-3, D-5).</summary>
    /// <remarks>The view does not matter: what is executed stays executed, and what was prepared stays named. A replica between two views answers as
    /// before, so reads go on while nobody orders. One that is behind says how far it is.</remarks>
    private bool AnswersReads => AnswersForState;

    private void NotePrepared(SequenceNumber sequence)
    {
        if (sequence > _highestPrepared) _highestPrepared = sequence;
    }

    /// <summary>Handles a client's READ. It is answered once the state here includes everything that is prepared now.</summary>
    /// <remarks>Under load, something is always prepared and not yet executed, and an answer from before that would not be accepted. The
    /// number of waiting reads is limited, and they block nothing. If there is no room to wait, or nothing to wait for, the read is answered
    /// at once, and truthfully.</remarks>
    private void OnRead(Read read, Outbox outbox)
    {
        if (!AnswersReads) return;
        if (read.Number < 1 || read.Operations.IsEmpty || read.Operations.Length > _options.OperationsMax)
        {
            Ignore(IgnoreReason.OutOfLimits, default, outbox);
            return;
        }

        if (!_readAdmission.HasRoom(read.Client, _now))
        {
            Refuse(read, HighestPrepared, outbox);
            return;
        }

        _readAdmission.Charge(read.Client, ReadAdmission.CostOf(read));
        var hasRoom = _waitingReads.Count < _options.PendingMax && _waitingReadBytes + read.Envelope.Length <= _options.PendingBytesMax;
        if (HighestPrepared > LastExecuted && hasRoom && !IsPreparedBeyondGap())
        {
            _waitingReads.Enqueue(new(read, HighestPrepared));
            _waitingReadBytes += read.Envelope.Length;
        }
        else
        {
            Answer(read, HighestPrepared, outbox);
        }
    }

    /// <summary>Returns true when something is missing below the highest prepared number, so that nobody knows when that will be executed.</summary>
    /// <remarks>A faulty primary can have a single batch prepared far ahead. Reads that wait for it would wait until all batches
    /// before it are proposed.</remarks>
    private bool IsPreparedBeyondGap()
    {
        for (var n = LastExecuted.Next; n < _highestPrepared; n = n.Next)
        {
            if (_log.Find(n) is not { } slot || (slot.Proposal is null && slot.Committed is null)) return true;
        }

        return false;
    }

    /// <summary>Answers the waiting reads whose state is reached. Many may be due at once, with large answers, so each must find room once more.</summary>
    private void AnswerWaitingReads(Outbox outbox)
    {
        while (_waitingReads.TryPeek(out var waiting) && (!AnswersReads || waiting.Prepared <= LastExecuted))
        {
            _waitingReads.Dequeue();
            _waitingReadBytes -= waiting.Read.Envelope.Length;
            if (!AnswersReads) continue;
            if (_readAdmission.HasRoom(waiting.Read.Client, _now, charged: ReadAdmission.CostOf(waiting.Read))) Answer(waiting.Read, waiting.Prepared, outbox);
            else Refuse(waiting.Read, waiting.Prepared, outbox);
        }
    }

    /// <param name="read">The read.</param>
    /// <param name="prepared">The highest prepared number when the read came. The client can have heard of nothing beyond it before it asked.</param>
    /// <param name="outbox">Takes the answer.</param>
    private void Answer(Read read, SequenceNumber prepared, Outbox outbox)
    {
        var results = _state.Query(read, out var work);
        _readAdmission.Charge(read.Client, work);
        outbox.Add(Effect.AnswerRead(ReplyTo(read, prepared, ReadStatus.Answered, results)));
    }

    private void Refuse(Read read, SequenceNumber prepared, Outbox outbox)
    {
        outbox.Add(Effect.Report(ProtocolEventKind.RefusedBusy, _view, default, amount: _waitingReads.Count));
        outbox.Add(Effect.AnswerRead(ReplyTo(read, prepared, ReadStatus.Busy, RetryHint.Encode(_options.BusyRetryAfter))));
    }

    private ReadReply ReplyTo(Read read, SequenceNumber prepared, ReadStatus status, ReadOnlyMemory<byte> results) =>
        new(_viewOfReplies, read.Client, read.Number, LastExecuted, prepared, status, results, _self) { KeyEpoch = read.KeyEpoch };

    private readonly record struct WaitingRead(Read Read, SequenceNumber Prepared);
}
