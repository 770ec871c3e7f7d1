using System.Collections.Immutable;

namespace OrleansPbft.Core;

/// <content>A replica that does not know what it may have said stays silent until nothing it says can contradict that (rule D-5, ADR 0014).</content>
internal sealed partial class Replica
{
    private readonly LearnerReports _reports;
    private readonly long[] _incarnationsKnown; // for each peer, the first incarnation heard of; 0 if none was
    private readonly Outbox _unheard = new();
    private IncarnationStage _stage;
    private long _incarnation;
    private SequenceNumber? _silentUpTo; // H

    /// <summary>True while this replica does not take part yet, because it does not know what it may have said in an incarnation that it lost.</summary>
    public bool IsLearner => _stage == IncarnationStage.Learner;

    /// <summary>Whether this replica, as a learner, may begin the cluster together with other learners. The host sets it before <see cref="Start"/>.</summary>
    /// <remarks>If it is false, the replica takes itself for one that lost its journal. Otherwise q empty disks would begin a second history.</remarks>
    public bool IsFounder { get; set; } = true;

    /// <summary>True while this replica may say nothing that others count on: it is a learner, or its state is wrong (K-3).</summary>
    private bool IsSilent => _diverged || IsLearner;

    /// <summary>Begins an incarnation with a new journal. The host calls it once, before <see cref="Start"/>, unless it gave <see cref="Recover"/> any record.</summary>
    /// <param name="incarnation">A random number from 1 to <see cref="WireLimits.NumberMax"/>. No other incarnation of this replica may have had it.</param>
    public void Join(long incarnation)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(incarnation, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(incarnation, WireLimits.NumberMax);
        _incarnation = incarnation;
        _stage = IncarnationStage.Learner;
    }

    private void RecoverIncarnations(KnownIncarnations journal)
    {
        var replicas = journal.Known.Length;
        if (replicas != _cluster.Replicas) throw new ArgumentException($"The journal is of {replicas} replicas, not of {_cluster.Replicas}.", nameof(journal));
        (_incarnation, _stage) = (journal.Own, journal.Stage);
        journal.Known.CopyTo(_incarnationsKnown);
        if (_stage == IncarnationStage.Returned) NotePrepared(StableCheckpoint); // a lost one may have prepared up to here, and the journal may lead to an older state (C-7)
    }

    /// <summary>Makes a learner ask its peers at once. In a new cluster all replicas are learners, and wait for each other.</summary>
    private void StartLearning(Outbox outbox)
    {
        if (!IsLearner) return;
        KeepIncarnations(outbox); // durable first: no peer may know of an incarnation that we could forget
        outbox.Add(Effect.Report(ProtocolEventKind.LearnerJoined, _view, LastExecuted));
        if (IsFounder && _reports.IsOriginal(Incarnations)) TakePart(IncarnationStage.Original, outbox); // n = 1
        else outbox.Add(Effect.Broadcast(OwnStatus));
    }

    /// <summary>The incarnations that we know, with our own.</summary>
    private ImmutableArray<long> Incarnations => ImmutableArray.Create(_incarnationsKnown).SetItem(_self.Index, _incarnation);

    /// <summary>Answers a learner: how far we are, and whether we know of no other incarnation of it.</summary>
    private void AnswerLearner(Status learner, Outbox outbox)
    {
        if (!KeepIncarnation(learner.Sender, learner.Incarnation, outbox)) Tell(learner.Sender, learner.Incarnation, outbox);
    }

    /// <summary>Vouches for an incarnation if it is the only one that we ever heard of.</summary>
    private void Tell(ReplicaId peer, long incarnation, Outbox outbox)
    {
        var vouches = _incarnationsKnown[peer.Index] == incarnation && MayVouch && (IsFounder || !IsLearner);
        outbox.Add(Effect.Send(peer, OwnStatus with { Echo = incarnation, Vouches = vouches, Incarnations = vouches ? Incarnations : [] }));
    }

    /// <summary>False if we do not know what a lost incarnation of ours heard.</summary>
    private bool MayVouch => _stage is IncarnationStage.Learner or IncarnationStage.Original;

    /// <summary>Keeps the first incarnation that we hear of a peer. With the last of them, a new cluster can begin, so a learner tells all others at once.</summary>
    /// <returns>True when all others were told.</returns>
    private bool KeepIncarnation(ReplicaId peer, long incarnation, Outbox outbox)
    {
        ref var known = ref _incarnationsKnown[peer.Index];
        if (known != 0 || incarnation == 0 || !MayVouch) return false;
        known = incarnation;
        KeepIncarnations(outbox);
        if (!IsLearner || Incarnations.Contains(0)) return false;
        foreach (var other in _cluster.All.Without(_self)) Tell(other, _incarnationsKnown[other.Index], outbox);
        return true;
    }

    /// <summary>For a learner: notes a peer's answer to this very incarnation.</summary>
    private void NoteAnswer(Status answer, Outbox outbox)
    {
        if (!IsLearner || answer.Echo != _incarnation) return;
        _reports.Note(answer);
        if (answer.Incarnations.Length == _cluster.Replicas) KeepIncarnation(answer.Sender, answer.Incarnations[answer.Sender.Index], outbox);
        if (IsFounder && _reports.IsOriginal(Incarnations))
        {
            TakePart(IncarnationStage.Original, outbox);
        }
        else if (_silentUpTo is null && _reports.HighestExecuted is { } executed)
        {
            _silentUpTo = executed.Plus(_options.LogWindow);
            outbox.Add(Effect.Report(ProtocolEventKind.LearnerBounded, _view, executed.Plus(_options.LogWindow)));
        }
    }

    /// <summary>True for a learner whose state is beyond everything that it could have voted on.</summary>
    private bool IsBeyondItsVotes => IsLearner && _silentUpTo is { } bound && !_diverged && !IsTransferring && StableCheckpoint >= bound && LastExecuted >= bound;

    /// <summary>Lets such a learner take part again, in a view that no lost incarnation can have left.</summary>
    /// <remarks>A liar could keep the VIEW-CHANGE of a lost incarnation, and use it much later to deny what this replica has voted for since. That
    /// incarnation may also have given up this very view, and others may yet leave for that. So this replica stands by it.</remarks>
    private void ReturnWhenBeyond(Outbox outbox)
    {
        if (!IsBeyondItsVotes || !_isActive || _reports.HighestView is not { } highest || _view < highest) return;
        if (_view == highest) GiveUpBefore(_view.Next, outbox);
        TakePart(IncarnationStage.Returned, outbox);
    }

    private void TakePart(IncarnationStage stage, Outbox outbox)
    {
        _stage = stage;
        KeepIncarnations(outbox); // before it says anything
        outbox.Add(Effect.Report(ProtocolEventKind.TookPart, _view, StableCheckpoint, amount: (long)stage));
        MarkProgress();
        LeadFrom(StableCheckpoint);
        LeadFrom(LastExecuted);
        if (!_isActive)
        {
            LeaveFor(_view, outbox);
            OnViewChangesGathered(outbox);
            return;
        }

        _pending.Restart(_now, Allowance(_options.RequestTimeout), _idle); // nobody could be blamed until now, so nobody is to blame for that wait
        InformLeader(outbox);
        PassOnPending(outbox);
        VoteForWaiting(outbox);
    }

    private void KeepIncarnations(Outbox outbox)
    {
        var known = new KnownIncarnations(_incarnation, _stage, [.. _incarnationsKnown]);
        outbox.Add(Effect.Persist(JournalRecordKind.Incarnations, View.Initial, SequenceNumber.Zero, Digest.Zero, known));
    }
}
