using OrleansPbft.Core;
using OrleansPbft.Security;
using OrleansPbft.Services.Tests.Configuration;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Storage.Tests;

// A recovery trusts only data that is proven. In these tests one member, usually d, supplies false data, and has only
// its own keys.
public sealed partial class StateRecoveryTests
{
    [Theory]
    [InlineData(4)] // the others have a certificate for another digest there
    [InlineData(8)]
    public void A_state_without_a_certificate_is_not_used(int sequence)
    {
        var liar = Journal("d", [], saved: ForgedState(sequence));

        Assert.Equal(_states[6].Digest, Run([.. Honest(), liar]).Digest);
        AssertReported($"Not used: the state at n{sequence} of {liar}");
        AssertRefused("A state is usable only with its certificate", () => Run([liar]));
    }

    /// <summary>A correct replica that was fetching a state also has a certificate without the rows.</summary>
    [Fact]
    public void A_certified_state_without_its_rows_gives_way_to_an_older_one()
    {
        var hollow = Journal("d", [Stable(4)], saved: _states[4]);
        using (var engine = new DirectoryStorage(hollow).CreateEngine())
        {
            engine.Write([new(0, [], KeyRange.All), new(1, [], KeyRange.All)]);
            engine.Flush();
        }

        Assert.Equal(_states[6].Digest, Run([.. Honest(), hollow]).Digest);
        AssertReported($"Not used: the state at n4 of {hollow}, of which a part is missing");
    }

    [Fact]
    public void A_certificate_counts_only_with_the_signatures_of_others()
    {
        var forged = ForgedState(8);
        var certificate = new CheckpointCertificate(
            new(forged.Sequence, forged.Digest),
            [new(forged.Sequence, forged.Digest, new(0)), SignedByLiar(new(1)), SignedByLiar(new(3))]
        );
        JournalRecord record = Stable(4) with
        {
            Sequence = forged.Sequence,
            Digest = forged.Digest,
            Subject = new StableCheckpoint(certificate, new(0)),
        };

        Assert.Equal(_states[6].Digest, Run([.. Honest(), Journal("d", [record], saved: forged)]).Digest);

        Checkpoint SignedByLiar(ReplicaId name)
        {
            var checkpoint = new Checkpoint(forged.Sequence, forged.Digest, name);
            return checkpoint with { Envelope = new ReplicaSigner(Founded.Id, name, Key("d/voting")).Sign(checkpoint) };
        }
    }

    [Fact]
    public void A_forged_state_under_a_certified_digest_is_not_used()
    {
        var forged = ForgedState(4);
        var liar = Journal(
            "d",
            [Stable(4)],
            saved: new(_states[4].Id, forged.Header, forged.Ranges, forged.Rows, new MemoryStateStorage())
        );

        AssertRefused("A state is usable only with its certificate", () => Run([liar]));
    }

    [Fact]
    public void One_journal_proves_its_state_with_its_certificate()
    {
        Assert.Equal(_states[6].Digest, Run([Journal("a", [Stable(4), .. Committed(5, 6)], saved: _states[4])]).Digest);

        AssertReported("The recovery starts from the saved state at n4");
    }

    [Fact]
    public void The_cluster_file_proves_the_first_state_of_an_epoch_and_no_other()
    {
        Execute(EndOfEpoch());
        _file = ConfigurationUnderTest.After(_file, _states[8]);
        var liar = Journal("c", [], saved: ForgedState(8));

        Assert.Equal(_states[8].Digest, Run([liar, Journal("a", [], saved: _states[8])]).Digest);
    }

    [Fact]
    public void A_request_with_a_wrong_signature_in_f_journals_is_left_out_and_the_others_are_executed()
    {
        var mixed = new PrePrepare(
            View.Initial,
            new(7),
            BatchEncoding.Encode(Make.Noon, [Unsigned(7).Batch.Requests[0], Propose(8, Put(8)).Batch.Requests[0]]),
            new(0)
        );
        var liar = Journal("d", RecordsOf(mixed));

        var table = Run([.. Honest(), liar]).OpenTables()[1];

        Assert.Equal((false, true), (table.Get("7"u8) is not null, table.Get("8"u8) is not null));
        AssertReported($"Not executed: requests at n7 in the name of {Key("a/client").PublicKey.ClientId}");
        Assert.DoesNotContain("No acknowledged call is lost", _report, StringComparison.Ordinal);
    }

    /// <summary>A faulty primary can get such a request executed and acknowledged if its MACs are valid.</summary>
    [Fact]
    public void A_request_with_a_wrong_signature_counts_if_the_journals_of_f_plus_1_members_have_it()
    {
        JournalRecord[] records = [.. Committed(1, 6), .. RecordsOf(Unsigned(7))];
        var first = Journal("a", records);

        Assert.NotNull(Run([first, Journal("b", [records[^3]])]).OpenTables()[1].Get("7"u8));
        Assert.Null(Run([first, Journal("a", records, folder: "copy")]).OpenTables()[1].Get("7"u8));
    }

    [Fact]
    public void A_certificate_proves_the_requests_before_it_whatever_their_signatures()
    {
        Execute(Unsigned(7));
        Execute(Put(8));
        JournalRecord[] records = [.. Committed(1, 7), Stable(8)];

        Assert.Equal(_states[8].Digest, Run([Journal("a", [.. records, .. Committed(8, 8)])]).Digest);
        Assert.Null(Run([Journal("d", records)]).OpenTables()[1].Get("7"u8)); // it does not reach the certificate
    }

    [Fact]
    public void Signed_batches_that_do_not_lead_to_a_certificate_are_refused()
    {
        var liar = Journal("d", [.. Committed(1, 3), .. RecordsOf(Propose(4, Put(40)))]);

        AssertRefused("another state at n4 than the cluster certified", () => Run([liar, Journal("a", [Stable(4)])]));
    }

    [Theory]
    [InlineData(7, "d/3")] // with another configuration
    [InlineData(3, "d/2")] // at another checkpoint
    public void An_epoch_must_end_as_its_certificate_says(int last, string newKey)
    {
        var liar = Journal("d", [.. Committed(1, last - 1), .. RecordsOf(Propose(last, EndOfEpoch(newKey)))]);
        Execute(EndOfEpoch());
        _file = ConfigurationUnderTest.After(_file, _states[8]);

        // With a skipped batch no digest can be compared.
        AssertRefused("end epoch 0 in another way", () => Run([liar, Journal("a", [])], skipped: [1]));
    }

    [Fact]
    public void Batches_whose_order_and_time_only_f_journals_vouch_for_are_reported()
    {
        var liar = Journal("d", RecordsOf(Propose(7, Put(7))));

        Run([.. Honest(), liar]);

        AssertReported($"Unconfirmed: 1 of the batches from n7 on, on the word of {liar} alone.");
        AssertReported("--until 6");
    }

    [Theory]
    [InlineData(3)] // committed
    [InlineData(2)] // only prepared, as when the power failed after the replies
    public void A_lying_journal_does_not_displace_the_batch_of_f_plus_1_journals(int records)
    {
        JournalRecord[] honest = [.. Committed(1, 5), .. RecordsOf(_proposals[6])[..records]];
        var liar = Journal("d", RecordsOf(Propose(6, Put(60), view: 1000)));

        Assert.Equal(_states[6].Digest, Run([liar, Journal("a", honest), Journal("b", honest)]).Digest);
        AssertReported($"another batch at n6, which {liar} has");
    }

    [Fact]
    public void A_lying_journal_does_not_revive_a_batch_that_was_prepared_in_an_older_view()
    {
        JournalRecord[] newer = [.. Committed(1, 5), .. RecordsOf(Propose(6, Put(6), view: 4))[..2]];
        var older = Propose(6, Put(60));
        string[] journals =
        [
            Journal("a", newer),
            Journal("b", newer),
            Journal("c", RecordsOf(older)[..2]),
            Journal("d", RecordsOf(new(new(1000), older.Sequence, older.Batch, new(0)))),
        ];

        Assert.Equal(_states[6].Digest, Run(journals).Digest);
    }

    [Fact]
    public void A_journal_that_claims_the_id_of_another_member_gains_no_vote_and_hides_no_journal()
    {
        var liar = Journal("a", [.. RecordsOf(Propose(6, Put(60))), .. RecordsOf(Unsigned(7))], folder: "d");

        var table = Run([liar, .. Honest()[..2]]).OpenTables()[1];

        Assert.Equal(_states[6].OpenTables()[1].Root, table.Root);
        AssertReported("both claim to be the journal of a");
    }

    [Fact]
    public void One_journal_counts_once()
    {
        var journal = Journal("a", Committed(1, 6));

        Run([journal, journal + Path.DirectorySeparatorChar, Journal("a", Committed(1, 6), folder: "copy")]);

        AssertReported("and there are 1.");
    }

    [Theory]
    [InlineData(6, 0)]
    [InlineData(7, 1)] // that batch has ended the epoch
    public void The_recovered_configuration_belongs_to_the_state_at_which_recovery_stops(long until, long epoch)
    {
        Execute(EndOfEpoch());
        var old = Journal("a", Committed(1, 7));
        _file = ConfigurationUnderTest.After(_file, _states[8]).After(epochs: 1);

        var state = Run([old, Journal("b", [])], until: until);

        Assert.Equal(epoch, StateRecovery.ConfigurationAfter(state, _file).Epoch);
    }

    /// <summary>Otherwise a client that the last proposal has removed would be let into the new cluster.</summary>
    [Fact]
    public void A_change_that_was_executed_applies_although_no_source_has_its_certificate()
    {
        Execute(EndOfEpoch());

        var state = Run([Journal("a", Committed(1, 7))]);

        Assert.Equal(
            ConfigurationUnderTest.After(_file, _states[8]).Current.Digest,
            StateRecovery.ConfigurationAfter(state, _file).Digest
        );
    }

    private string[] Honest() => [.. Founders[..3].Select(member => Journal(member, [.. Committed(1, 6), Stable(4)]))];

    /// <summary>Makes a proposal that puts a key in the name of a's client, with the signature of d's.</summary>
    private static PrePrepare Unsigned(int sequence)
    {
        var envelope = new ClientSigner(Founded.Id, Key("d/client"), new(Founded.Current.Options))
            .SignRequest(SessionId.Create(Make.Noon.Plus(TimeSpan.FromMinutes(9)), sequence), 1, [Put(sequence)])
            .Envelope.ToArray();
        var limits = new WireLimits(Founded.Current.Options);
        Key("a/client").PublicKey.CopyTo(envelope.AsSpan(2 + ClusterId.Bytes + 1));
        EnvelopeFrame.TryRead(envelope, limits, out var frame);
        MessageEncoding.TryReadRequest(frame, limits, Key("a/client").PublicKey.ClientId, out var request);
        return new(View.Initial, new(sequence), BatchEncoding.Encode(Make.Noon, [request!]), new(0));
    }

    private StateSnapshot ForgedState(int sequence)
    {
        var forged = new ReplicatedState(Founded.Current.Options, Founded.Id, ServicesOf(Founded.Current));
        for (var n = 1; n <= sequence; n++)
            forged.Execute(new(n), Propose(n, Put(100 + n)).Batch, View.Initial, default, new());
        return forged.TakeSnapshot();
    }
}
