using System.Diagnostics;
using OrleansPbft.Core;

namespace OrleansPbft.Storage.Tests;

/// <summary>
/// In the code that silos and simulations share: records come first. When they are durable, the other effects follow in
/// the order of the machine.
/// </summary>
public sealed class JournaledEffectsTests
{
    private readonly RecordingJournal _journal = new();
    private readonly JournaledEffects _leaving;
    private readonly List<EffectKind> _performed = [];

    public JournaledEffectsTests() => _leaving = new(_journal);

    [Fact]
    public void Effects_are_performed_only_after_the_records_are_durable()
    {
        Vote();
        var asked = _leaving
            .Buffer.Effects.ToArray()
            .Select(static effect => effect.Kind)
            .Where(static kind => kind is not (EffectKind.Persist or EffectKind.WakeAt))
            .ToArray();
        Assert.Contains(EffectKind.Broadcast, asked);

        Assert.True(_leaving.Append());
        Assert.NotEmpty(_journal.Appended);
        Assert.Throws<UnreachableException>(Perform);
        Assert.Empty(_performed);

        _leaving.Flush();
        Perform();

        Assert.Equal(asked, _performed);
        Assert.Equal(0, _leaving.Buffer.Count);
    }

    /// <summary>A flush that failed made nothing durable.</summary>
    [Fact]
    public void No_effect_is_performed_after_a_failed_flush_until_another_succeeds()
    {
        Vote();
        _leaving.Append();
        _journal.Failure = new IOException("no room");
        Assert.Throws<IOException>(_leaving.Flush);
        Assert.Throws<UnreachableException>(Perform);

        _journal.Failure = null;
        _leaving.Flush();
        Perform();
        Assert.NotEmpty(_performed);
    }

    [Fact]
    public void A_reply_precedes_the_flush_of_its_commit_record_but_a_message_to_a_peer_does_not()
    {
        var (backup, proposal) = Vote();
        backup.Step(
            Make.Noon,
            Input.Of(new Vote(VotePhase.Prepare, proposal.View, proposal.Sequence, proposal.Digest, new(2))),
            _leaving.Buffer
        );
        Assert.True(_leaving.Append());
        _leaving.Flush();
        Perform();
        _performed.Clear();

        backup.Step(
            Make.Noon,
            Input.Of(new Vote(VotePhase.Commit, proposal.View, proposal.Sequence, proposal.Digest, new(0))),
            _leaving.Buffer
        );
        backup.Step(
            Make.Noon,
            Input.Of(new Vote(VotePhase.Commit, proposal.View, proposal.Sequence, proposal.Digest, new(2))),
            _leaving.Buffer
        );
        Assert.False(_leaving.Append());
        Assert.Equal(JournalRecordKind.Committed, _journal.Appended[^1].Kind);
        Perform();
        Assert.Contains(EffectKind.Reply, _performed);

        _leaving.Buffer.Add(Effect.Broadcast(new Checkpoint(proposal.Sequence, default, new(1))));
        Assert.True(_leaving.Append());
        Assert.Throws<UnreachableException>(Perform);
    }

    [Fact]
    public void A_step_without_records_needs_no_flush()
    {
        Assert.False(_leaving.Append());
        Perform();
        Assert.Empty(_performed);
    }

    private void Perform() => _leaving.Perform(Make.Noon, (Instant _, in Effect effect) => _performed.Add(effect.Kind));

    /// <summary>A backup receives a request, and votes for its proposal.</summary>
    private (Replica Backup, PrePrepare Proposal) Vote()
    {
        var backup = new TestMember(1, new JournalingCluster(replicas: 4).Options, records: null, new(), Make.Noon);
        backup.Replica.Step(Make.Noon, Input.Of(Make.Ping()), _leaving.Buffer);
        var proposal = Make.PrePrepare(1, Make.Ping());
        backup.Replica.Step(Make.Noon, Input.Of(Make.Signed(proposal)), _leaving.Buffer);
        return (backup.Replica, proposal);
    }

    private sealed class RecordingJournal : IReplicaJournal
    {
        public Action<SequenceNumber> OnStateSaved { get; set; } = static _ => { };

        public List<JournalRecord> Appended { get; } = [];

        public Exception? Failure { get; set; }

        public void Append(in JournalRecord record) => Appended.Add(record);

        public void Flush()
        {
            if (Failure is not null)
                throw Failure;
        }
    }
}
