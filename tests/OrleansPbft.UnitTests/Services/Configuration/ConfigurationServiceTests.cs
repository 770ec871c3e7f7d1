using System.Buffers;
using System.Text;
using OrleansPbft.Core;
using OrleansPbft.Security;
using static OrleansPbft.Services.ProposalResponse;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Services.Tests.Configuration;

/// <summary>A configuration changes only with the keys that the current epoch names for it, and each signature counts once.</summary>
public sealed class ConfigurationServiceTests
{
    private static readonly ClusterFile Founded = Found(isListed: true);
    private static readonly ConfigurationChanges Wider = Changes(("option:LogWindow", "512"));
    private static readonly ConfigurationChanges Widest = Changes(("option:LogWindow", "1024"));

    private readonly ConfigurationUnderTest _test = new(Founded);

    [Fact]
    public void A_proposal_takes_effect_with_the_approval_of_a_quorum()
    {
        var proposal = _test.Open("a", Wider);
        _test.Answer(proposal, approving: "b");
        _test.AssertRefused("a has approved a-1 already", _test.Response("a", proposal, Approve));
        _test.AssertRefused("b has approved a-1 already", _test.Response("b", proposal, Approve));
        Assert.Equal("1 more approval", _test.Needs);

        _test.Answer(proposal, approving: "d", ready: "ab");
        var record = _test.Send(_test.Readiness("c", proposal));

        Assert.Equal(("a", null, "took effect in epoch 1"), (record.Name, record.Open, record.OutcomeText));
        Assert.Equal((1, 512), (_test.Current.Epoch, _test.Current.Options.LogWindow));
        Assert.Equal(Founded.Id, _test.Current.Membership.ClusterId);
        Assert.NotEqual(Founded.Id, _test.Current.Membership.Id);
    }

    [Theory]
    [InlineData("b/identity")]
    [InlineData("b/voting")]
    [InlineData("b/client")]
    [InlineData("a/admin")]
    [InlineData("e/admin")]
    public void Only_the_members_admin_key_proposes_and_approves(string key)
    {
        const string Reason = "not signed with the administrator's key that b has";

        _test.AssertRefused(Reason, _test.Proposal("b", Wider, key));
        _test.AssertRefused(Reason, _test.Response("b", _test.Open("a", Wider), Approve, key));
    }

    [Fact]
    public void A_signature_is_valid_only_for_its_own_purpose()
    {
        var foreign = new ConfigurationUnderTest(Found());
        var propose = _test.Proposal("a", Wider);
        _test.AssertRefused("not signed", propose with { Changes = Widest });
        _test.AssertRefused("not signed", foreign.Proposal("a", Wider));
        var proposal = _test.Send(propose).Open!;

        _test.AssertRefused("not signed", _test.Response("b", proposal with { Changes = Widest }, Approve));
        _test.AssertRefused(
            "not signed",
            _test.Response("b", proposal with { Id = "a-2" }, Approve) with
            {
                Id = "a-1",
            }
        );
        _test.AssertRefused("not signed", _test.Response("b", proposal, Withdraw) with { Response = Approve });
        _test.AssertRefused("not signed", foreign.Response("b", proposal, Approve));
        _test.AssertRefused("not signed", foreign.Renewal("b", "b/2"));
        _test.AssertRefused("e is no member in epoch 0", _test.Response("e", proposal, Approve));
        _test.Answer(proposal, approving: "bc");
        _test.AssertRefused("not signed", _test.Readiness("b", proposal, "b/voting"));
    }

    [Fact]
    public void A_withdrawn_proposal_and_its_approvals_cannot_be_replayed()
    {
        var propose = _test.Proposal("a", Wider);
        var first = _test.Send(propose).Open!;
        var approval = _test.Response("b", first, Approve);
        _test.AssertRefused("Withdraw a-1 first", _test.Proposal("a", Widest));
        _test.AssertRefused("Only a can withdraw", _test.Response("b", first, Withdraw));

        _test.Send(_test.Response("a", first, Withdraw));

        _test.AssertRefused("replay", propose);
        _test.AssertRefused("The proposal a-1 was withdrawn", approval);
        _test.AssertRefused("not signed", propose with { Id = "a-2" });
        _test.Open("a", Wider);
        _test.AssertRefused("no open proposal", approval);
        _test.AssertRefused("not signed", approval with { Id = "a-2" });
    }

    [Fact]
    public void A_change_makes_all_other_proposals_stale()
    {
        var (open, unsent) = (_test.Open("b", Widest), _test.Proposal("c", Widest));
        _test.Answer(open, approving: "c");

        _test.Pass(Wider);

        Assert.Empty(_test.Service.Proposals);
        _test.AssertRefused("b-1 became stale with epoch 1", _test.Response("d", open, Approve));
        _test.AssertRefused("made for epoch 0, and this is epoch 1", unsent);
        _test.AssertRefused("not signed", unsent with { Epoch = 1 });
    }

    [Fact]
    public void Nothing_changes_in_the_batch_that_has_ended_the_epoch()
    {
        _test.EntersEpochs = false;

        _test.Send(_test.Renewal("a", "a/2"));

        _test.AssertRefused("Epoch 0 has just ended", _test.Renewal("b", "b/2"));
        _test.AssertRefused("Epoch 0 has just ended", _test.Proposal("b", Wider));
    }

    [Fact]
    public void A_change_waits_for_a_quorum_of_ready_silos_among_the_remaining_members()
    {
        var proposal = _test.Open("a", _test.Current.ToMembers("a", "b", "c", "e"));

        _test.Answer(proposal, approving: "bc", ready: "abd");
        _test.AssertRefused("The silo of b is ready already", _test.Readiness("b", proposal));
        Assert.Equal("1 more ready silo, of c", _test.Needs);
        _test.Answer(proposal, ready: "c");

        Assert.Equal(["a", "b", "c", "e"], _test.Current.Members.Select(static member => member.Name));
    }

    /// <summary>
    /// Collecting approvals can take days, so a silo that was ready at the beginning may be down by the end.
    /// </summary>
    [Fact]
    public void A_silo_is_ready_only_after_the_last_approval()
    {
        var proposal = _test.Open("a", Wider);
        var early = _test.Readiness("d", proposal);
        _test.AssertRefused("only once it is approved", early);

        _test.Answer(proposal, approving: "bc", ready: "ab");
        _test.AssertRefused("not signed for this round", early);
        _test.Now = _test.Now.Plus(TimeSpan.FromSeconds(1));
        _test.Answer(proposal, approving: "d");

        Assert.Equal("3 more ready silos, of a, b, c, d", _test.Needs);
    }

    [Fact]
    public void New_formats_wait_for_every_silo()
    {
        _test.Answer(
            _test.Open("a", Changes(("option:FormatVersion", $"{FormatVersions.Newest + 1}"))),
            approving: "bc",
            ready: "abc"
        );

        Assert.Equal("1 more ready silo, of d", _test.Needs);
    }

    /// <summary>
    /// Member d was ready and went down, and member c comes back a day later. If d's old confirmation counted, the new
    /// epoch would start with three of five members, which is no quorum.
    /// </summary>
    [Fact]
    public void A_late_ready_confirmation_starts_a_new_round_for_all_silos()
    {
        var proposal = _test.Open("a", _test.Current.ToMembers("a", "b", "c", "d", "e"));
        _test.Answer(proposal, approving: "bc");
        var old = _test.Readiness("d", proposal);
        _test.Answer(proposal, ready: "abd");

        _test.Now = _test.Now.Plus(TimeSpan.FromDays(1));
        _test.Answer(proposal, ready: "cabc");

        Assert.Equal("1 more ready silo, of d", _test.Needs);
        _test.AssertRefused("not signed for this round", old);
        _test.Now = _test.Now.Plus(ConfigurationProposal.RoundLength);
        _test.Answer(proposal, ready: "d");
        Assert.Equal(1, _test.Current.Epoch);
    }

    [Fact]
    public void A_new_identity_key_waits_until_its_silo_has_it()
    {
        var proposal = _test.Open("a", Changes((Setting.IdentityKeyOf("a"), $"{Key("a/2")}")));

        _test.Answer(proposal, approving: "bc", ready: "bcd");
        Assert.Equal("1 more ready silo, of a", _test.Needs);
        _test.AssertRefused("not signed", _test.Readiness("a", proposal, "a/identity"));
        _test.Send(_test.Readiness("a", proposal, "a/2"));

        Assert.Equal(1, _test.Current.Epoch);
    }

    [Fact]
    public void A_new_program_waits_for_every_silo()
    {
        var proposal = _test.Open("a", Changes(("program:app", "2")));

        _test.Answer(proposal, approving: "bc", ready: "abc");
        Assert.Equal(0, _test.Current.Epoch);
        _test.Answer(proposal, ready: "d");

        Assert.Equal("app is gone", _test.Current.DescribeDifference(ClusterConfiguration.BuiltInProgram));
    }

    [Fact]
    public void A_larger_cluster_needs_its_larger_quorum()
    {
        _test.Pass(_test.Current.ToMembers("a", "b", "c", "d", "e"), ready: "abcd");
        var proposal = _test.Open("e", Wider);

        _test.Answer(proposal, approving: "ab");
        Assert.Equal("1 more approval", _test.Needs);
        _test.Answer(proposal, approving: "c", ready: "abc");
        Assert.Equal(1, _test.Current.Epoch);
        _test.Answer(proposal, ready: "e");

        Assert.Equal(2, _test.Current.Epoch);
    }

    [Fact]
    public void A_removed_member_cannot_act_and_its_keys_cannot_be_reused()
    {
        var renewal = _test.Renewal("d", "d/2");
        _test.Pass(_test.Current.ToMembers("a", "b", "c", "e"));
        _test.Pass(Changes(("client:d", null)));
        var proposal = _test.Open("b", Widest);

        _test.AssertRefused("d is no member in epoch 2", _test.Response("d", proposal, Approve));
        _test.AssertRefused("d is no member in epoch 2", _test.Proposal("d", Widest));
        _test.AssertRefused("d is no member in epoch 2", renewal);
        _test.AssertRefused("was used before", _test.Proposal("a", _test.Current.ToMembers("a", "b", "c", "d")));
        foreach (var key in new[] { "d/admin", "d/identity", "d/voting" })
            _test.AssertRefused("was used before", _test.Renewal("e", key));
    }

    [Fact]
    public void Replaced_admin_and_identity_keys_count_no_longer()
    {
        _test.Pass(
            Changes((Setting.AdminKeyOf("d"), $"{Key("d/2")}"), (Setting.IdentityKeyOf("d"), $"{Key("d/3")}")),
            ready: "abd"
        );
        var proposal = _test.Open("a", Wider);

        _test.AssertRefused("not signed", _test.Response("d", proposal, Approve));
        _test.AssertRefused("not signed", _test.Renewal("d", "d/4"));
        _test.Send(_test.Response("d", proposal, Approve, "d/2"));
        _test.Answer(proposal, approving: "b");
        _test.AssertRefused("not signed", _test.Readiness("d", proposal, "d/identity"));
        var record = _test.Send(_test.Readiness("d", proposal, "d/3"));

        Assert.Equal(["a", "d", "b", "d"], [.. record.Open!.Approvals, .. record.Open.Ready]);
    }

    [Fact]
    public void A_key_is_installed_only_for_its_holder_and_for_one_use()
    {
        var added = _test.Proposal("a", _test.Current.ToMembers("a", "b", "c", "e"));
        var stolen = MemberFile.Prove("x", Key("e/admin"), Key("e/identity"), Key("e/voting"));
        var swapped = Changes(
            (Setting.AdminKeyOf("d"), $"{Key("d/identity")}"),
            (Setting.IdentityKeyOf("d"), $"{Key("d/admin")}")
        );

        _test.AssertRefused("Nothing proves that e holds", added with { Proofs = [] });
        _test.AssertRefused("Nothing proves that e holds", added with { Proofs = stolen });
        _test.AssertRefused(
            "Nothing proves that d holds",
            _test.Renewal("d", "e/voting") with
            {
                Next = ProvenKey.Of("e", Key("e/voting")),
            }
        );
        _test.AssertRefused("was used before", _test.Proposal("a", swapped));
        _test.AssertRefused("is used twice", _test.Renewal("d", "a/voting"));
    }

    [Fact]
    public void A_request_for_a_new_voting_key_expires()
    {
        var (renewal, signed) = (_test.Renewal("d", "d/2"), _test.Now);

        _test.Now = signed.Plus(RenewVotingKey.Lifetime + TimeSpan.FromMicroseconds(1));
        _test.AssertRefused("has expired", renewal);
        _test.AssertRefused("not signed", renewal with { Time = _test.Now.Microseconds });
        _test.Now = signed.Plus(TimeSpan.FromMicroseconds(-1));
        _test.AssertRefused("has expired", renewal);
        _test.Now = signed.Plus(RenewVotingKey.Lifetime);
        _test.Send(renewal);

        Assert.Equal(1, _test.Current.Epoch);
    }

    [Fact]
    public void The_administrator_replaces_the_voting_key_in_the_epoch_of_the_request()
    {
        _test.AssertRefused("not signed with the administrator's key", _test.Renewal("d", "d/2", "d/voting"));
        _test.AssertRefused("not signed with the administrator's key", _test.Renewal("d", "d/2", "d/identity"));
        var (renewal, unsent) = (_test.Renewal("d", "d/2"), _test.Renewal("c", "c/2"));

        _test.Send(renewal);

        Assert.Equal((1, Key("d/2").PublicKey), (_test.Current.Epoch, _test.Current.Find("d")!.VotingKey));
        _test.AssertRefused("has this voting key already", _test.Renewal("d", "d/2"));
        _test.AssertRefused("made for epoch 0, and this is epoch 1", unsent);
        _test.AssertRefused("not signed", unsent with { Epoch = 1 });
        _test.Send(_test.Renewal("d", "d/3"));
        _test.AssertRefused("was used before", _test.Renewal("d", "d/voting"));
        _test.AssertRefused("was used before", _test.Renewal("d", "d/2"));
    }

    [Fact]
    public void A_member_replaces_its_voting_key_at_most_three_times_within_a_day()
    {
        var first = _test.Now;
        for (var i = 0; i < 3; i++)
        {
            _test.Now = first.Plus(TimeSpan.FromHours(i));
            _test.Send(_test.Renewal("d", $"d/{i}"));
        }

        _test.Now = first.Plus(TimeSpan.FromDays(1) - TimeSpan.FromMicroseconds(1));
        _test.AssertRefused("again at 2023-11-15 22:13:20Z", _test.Renewal("d", "d/3"));
        _test.Send(_test.Renewal("c", "c/2"));
        _test.Now = first.Plus(TimeSpan.FromDays(1));
        _test.Send(_test.Renewal("d", "d/3"));

        _test.AssertRefused("again at 2023-11-15 23:13:20Z", _test.Renewal("d", "d/4"));
    }

    [Fact]
    public void A_member_cannot_prevent_its_removal_with_new_voting_keys()
    {
        var proposal = _test.Open("a", _test.Current.ToMembers("a", "b", "c", "e"));
        _test.Answer(proposal, approving: "b");

        _test.Send(_test.Renewal("d", "d/2"));
        _test.Answer(proposal, approving: "c", ready: "ab");
        _test.Send(_test.Renewal("d", "d/3"));
        Assert.Equal("3 more ready silos, of a, b, c", _test.Needs);
        _test.Send(_test.Renewal("d", "d/4"));
        _test.Answer(proposal, ready: "ab");
        _test.AssertRefused("3 times within a day", _test.Renewal("d", "d/5"));
        _test.Answer(proposal, ready: "c");

        Assert.Equal((4, null), (_test.Current.Epoch, _test.Current.Find("d")));
        _test.AssertRefused("was used before", _test.Renewal("e", "d/2"));
    }

    /// <summary>
    /// The faulty member d sees b's new key and its proof of possession, and gets its own proposal with that key
    /// ordered first.
    /// </summary>
    [Theory]
    [InlineData("client:x", null)]
    [InlineData("program:x", null)]
    [InlineData("member:b:adminKey", "became stale with epoch 1")]
    [InlineData("member:b:votingKey", "became stale with epoch 1")]
    public void A_member_cannot_keep_another_from_replacing_its_voting_key(string setting, string? outcome)
    {
        var renewal = _test.Renewal("b", "b/2");
        _test.Open("d", Changes((setting, renewal.Next.Key)));

        _test.Send(renewal);

        Assert.Equal(Key("b/2").PublicKey, _test.Current.Find("b")!.VotingKey);
        Assert.Equal(outcome, _test.Service.RecordOf("d").OutcomeText);
    }

    /// <summary>
    /// Such a proposal could stay open while member d replaces the key, and then bring the retired key back.
    /// </summary>
    [Fact]
    public void A_proposal_cannot_repeat_a_current_voting_key() =>
        _test.AssertRefused(
            "member:d:votingKey",
            _test.Proposal("a", Changes(("option:LogWindow", "512"), (Setting.VotingKeyOf("d"), $"{Key("d/voting")}")))
        );

    [Fact]
    public void The_list_of_clients_follows_the_configuration()
    {
        _test.Pass(Changes(("client:d", $"{Key("d/client-2")}"), ("client:x", $"{Key("x/client")}")));

        Assert.Equal(
            [true, false, true],
            "adx".Select(name => _test.Clients.Allows(Key($"{name}/client").PublicKey.ClientId))
        );
    }

    [Fact]
    public void A_new_cluster_runs_the_first_program_that_a_quorum_declares()
    {
        var test = new ConfigurationUnderTest(Found(hasProgram: false));
        var (good, bad) = (ProgramOf("1"), ProgramOf("2"));
        test.AssertRefused("yet to agree on their program", test.Proposal("a", good));
        test.AssertRefused("not signed with the identity key", Declare("a", good, "b"));
        test.AssertRefused("This is no program", Declare("a", Changes(("program:protocol", "1"), ("client:x", "y"))));
        test.AssertRefused("names its version", Declare("a", Changes(("program:app", "1"))));

        var corrected = Declare("a", bad);
        test.Send(corrected);
        foreach (var (member, program) in new[] { ("a", good), ("a", good), ("b", bad), ("d", bad), ("c", good) })
            test.Send(Declare(member, program));
        test.AssertRefused("is a replay", corrected);
        Assert.False(test.Service.IsProgramAgreed);
        test.Send(Declare("b", good));

        Assert.Equal((1, "1"), (test.Current.Epoch, test.Current.Program["program:app"]));
        test.AssertRefused("agreed already", Declare("d", bad));

        static ConfigurationChanges ProgramOf(string app) => Changes(("program:protocol", "1"), ("program:app", app));

        DeclareProgram Declare(string member, ConfigurationChanges program, string? signer = null) =>
            DeclareProgram.Of(
                test.Current,
                test.Service.RecordOf(member),
                program,
                Key($"{signer ?? member}/identity")
            );
    }

    [Fact]
    public void A_query_reads_a_record_and_cannot_change_one()
    {
        _test.Open("a", Wider);
        var result = new ArrayBufferWriter<byte>();

        _test.Service.Query(new ReadMember("a").Encode(), result);

        Assert.Equal("a-1", MemberRecord.Decode(result.WrittenSpan).Open!.Id);
        Assert.Throws<OperationRejectedException>(() =>
            _test.Service.Query(_test.Renewal("a", "a/2").Encode(), result)
        );
    }

    [Fact]
    public void A_command_whose_result_does_not_fit_changes_nothing()
    {
        var before = _test.Service.State.Root;
        var full = new OperationResultsBuilder(new() { Cluster = new(4), MaxResultBytes = 64 });
        full.Start(1);
        full.StartResult();

        Assert.Throws<ResultTooLargeException>(() =>
            _test.Service.Apply(
                _test.Renewal("a", "a/2").Encode(),
                new(default, _test.Now, default, 0, 0, FormatVersions.Newest),
                full
            )
        );

        Assert.Equal((before, false), (_test.Service.State.Root, _test.Service.HasEnded));
    }

    /// <summary>Each of these commands is refused, but only after its signature has been verified.</summary>
    [Fact]
    public void Commands_count_against_the_work_of_their_request_and_of_their_client()
    {
        var (file, now) = (Found(), _test.Now);
        var options = file.Current.Options;
        var state = new ReplicatedState(options, file.Id, new ConfigurationService(file.Current, clients: null));
        var forged = new ConfigurationUnderTest(file).Proposal("a", Wider, key: "d/admin").Encode();
        var signer = new ClientSigner(file.Id, Key("d/client"), new(options));
        var requests = Enumerable
            .Range(1, 10)
            .Select(session =>
                signer.SignRequest(
                    SessionId.Create(now.Plus(TimeSpan.FromMinutes(9)), session),
                    1,
                    [.. Enumerable.Repeat<ReadOnlyMemory<byte>>(forged, 100)]
                )
            );
        var verified = 0;
        state.OnOperationFailed = (_, _, _) => verified++;

        state.Execute(new(1), BatchEncoding.Encode(now, [.. requests]), View.Initial, default, new());

        // Four requests get 16 signatures each. Then their client has used up its share of the batch.
        Assert.Equal((64, 6), (verified, state.Deferred.Count));
    }

    [Fact]
    public void A_proposal_pays_for_each_key_that_it_has_validated()
    {
        _test.Open("a", Wider);
        var small = _test.Service.Steps;

        _test.Open("b", Changes([.. Enumerable.Range(0, 50).Select(i => ($"client:x{i}", $"{Key($"x/{i}")}"))]));

        Assert.InRange(_test.Service.Steps, 5 * small, int.MaxValue);
    }

    [Theory]
    [InlineData("")]
    [InlineData("null")]
    [InlineData("""{"member":"a"}""")]
    [InlineData("""{"$type":"take","member":"a"}""")]
    [InlineData("""{"$type":"read","member":null}""")]
    [InlineData("""{"$type":"read","member":"a/b"}""")]
    [InlineData("""{"$type":"read","member":"a","member":"b"}""")]
    [InlineData("""{"$type":"declare","member":"a","program":null,"signature":""}""")]
    [InlineData("""{"$type":"declare","member":"a","program":{"a":"\n"},"signature":""}""")]
    [InlineData("""{"$type":"declare","member":"a","program":{"a":"1","a":"2"},"signature":""}""")]
    public void A_malformed_command_is_refused(string json) =>
        _test.AssertRefused("This is no command", Encoding.UTF8.GetBytes(json));
}
