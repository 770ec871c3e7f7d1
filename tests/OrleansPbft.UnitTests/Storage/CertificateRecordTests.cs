using OrleansPbft.Core;
using OrleansPbft.Security.Tests;
using OrleansPbft.Simulator.Storage;

namespace OrleansPbft.Storage.Tests;

/// <summary>After a restart, a replica can still prove its stable checkpoint, and its window is where it was.</summary>
public sealed class CertificateRecordTests
{
    /// <summary>The core signs nothing, so its own CHECKPOINT is in the journal without a signature.</summary>
    [Fact]
    public void A_certificate_with_the_replicas_own_checkpoint_is_read_back_and_signed_when_it_is_sent()
    {
        using var keys = new Security.Tests.TestKeys();
        var signed = PeerMessages.Certificate(keys);
        var certificate = new CheckpointCertificate(
            signed.Id,
            signed.Checkpoints.SetItem(0, signed.Checkpoints[0] with { Envelope = default })
        );
        var viewChange = new ViewChange(new(4), certificate, [], [], new(0));
        var newView = new NewView(new(4), [viewChange], new(certificate.Id, []), new(0));
        var storage = new SimulatedStorage();
        Open(storage)
            .Journal.Save(
                new(
                    JournalRecordKind.Certificate,
                    View.Initial,
                    certificate.Sequence,
                    certificate.Digest,
                    new StableCheckpoint(certificate, new(0))
                ),
                new(JournalRecordKind.ViewLeft, new(4), certificate.Sequence, default, viewChange),
                new(JournalRecordKind.ViewEntered, new(4), certificate.Sequence, certificate.Digest, newView)
            );

        var read = Open(storage.AfterKill()).Records.Select(static record => (IPeerMessage)record.Subject!).ToArray();

        Assert.Equal(
            [MessageKind.StableCheckpoint, MessageKind.ViewChange, MessageKind.NewView],
            read.Select(static peerMessage => peerMessage.Kind)
        );
        Assert.All(read, message =>
            Assert.Equal(RejectReason.None, keys.Verifier().TryVerify(keys.Signer(new(0)).Sign(message), out _))
        );

        RecoveredJournal Open(SimulatedStorage disk) =>
            JournalDirectory.Acquire(disk, keys.Membership.Id, new(0), Disk.Options()).Open();
    }

    [Fact]
    public void The_certificate_outlives_the_segment_that_it_was_written_to()
    {
        var cluster = Run(batches: 4);
        var records = cluster.Records[0];
        var certified = records.Single(static record => record.Kind == JournalRecordKind.Certificate);
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage, Disk.Options()).Journal;
        journal.Save([
            .. records.Where(static record => record.Kind != JournalRecordKind.StableState),
            .. Enumerable.Range(0, 200).Select(static _ => Make.Prepared(1)),
        ]);

        journal.SaveEach([
            records.Single(static record => record.Kind == JournalRecordKind.StableState),
            Make.Prepared(1),
        ]);

        Assert.DoesNotContain("0000000001.segment", storage.List());
        var read = Disk.Reread(ref storage);
        Assert.Equal(
            Make.Describe(certified),
            Make.Describe(Assert.Single(read, static record => record.Kind == JournalRecordKind.Certificate))
        );
        Assert.Equal(
            cluster.Members[0].Replica.Snapshot(),
            TestMember.From(0, cluster.Options, read).Replica.Snapshot()
        );
    }

    /// <summary>
    /// A view starts at a checkpoint that the replica has not reached, and a later view at an earlier one.
    /// </summary>
    [Fact]
    public void The_window_never_goes_back()
    {
        var cluster = Run(batches: 9);
        var records = cluster.Records[3];
        var options = Disk.Options(segmentBytes: 64 << 10);
        var storage = new SimulatedStorage();
        var journal = Disk.Open(storage, options, 3).Journal;
        journal.SaveEach(records.Where(static record => record.Sequence.Value <= 4)); // the state at 4 is stable and saved

        Assert.Equal(8, Restart(NewView(view: 1, 8, 8, 4)));
        Assert.Equal(8, Restart(NewView(view: 2, 4, 4, 4)));
        Assert.Equal(8, Restart());

        var fetched = records.First(static record => record.Sequence.Value == 8 && record.Subject is StateSnapshot) with
        {
            Kind = JournalRecordKind.StateFetched,
        };
        journal.Save(fetched, Make.Prepared(16, view: 2));
        Assert.Equal(8, Restart());

        NewView NewView(int view, params long[] stable)
        {
            ViewChange[] set =
            [
                .. stable.Select(
                    (n, i) => (ViewChange)Make.Signed(new ViewChange(new(view), CertificateOf(i, n), [], [], new(i)))
                ),
            ];
            return (NewView)
                Make.Signed(new NewView(new(view), [.. set], ViewChangeDecision.Decide(new(4), set)!, new(view)));
        }

        CheckpointCertificate CertificateOf(int replica, long n) =>
            cluster
                .Records[replica]
                .Select(static record => record.Subject)
                .OfType<StableCheckpoint>()
                .Single(checkpoint => checkpoint.Certificate.Sequence.Value == n)
                .Certificate;

        long Restart(NewView? received = null)
        {
            storage = storage.AfterKill();
            var recovered = Disk.Open(storage, options, 3);
            journal = recovered.Journal;
            var output = new EffectBuffer();
            var replica = new TestMember(3, cluster.Options, [.. recovered.Records], output, Make.Noon).Replica;
            if (received is not null)
                replica.Step(Make.Noon, Input.Of(received), output);
            Assert.Equal(received?.View ?? new(2), replica.View);
            foreach (ref readonly var effect in output.Effects)
            {
                if (effect.Kind == EffectKind.Persist)
                    journal.Save(effect.Record);
            }

            return replica.StableCheckpoint.Value;
        }
    }

    private static JournalingCluster Run(int batches)
    {
        var cluster = new JournalingCluster().Start();
        for (var i = 1; i <= batches; i++)
            cluster.Submit(Make.Put(i, $"key {i % 6}"));
        return cluster;
    }
}
