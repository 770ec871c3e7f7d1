using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>An upgrade that would give stored bytes another meaning is refused, and each remedy keeps the value.</summary>
public sealed partial class SchemaTests : IDisposable
{
    private static readonly Dictionary<string, Change> Conflicts = new()
    {
        ["swapped ids"] = new(
            new Charge(3, 500),
            typeof(SwappedIds),
            ".fee was stored as '0'.*Id\\(0\\)",
            typeof(Reordered),
            "{'cents':500,'fee':3}"
        ),
        ["swapped names"] = new(
            new Plain(3, 500),
            typeof(SwappedNames),
            ".fee was stored as 'fee'.*JsonPropertyName",
            typeof(Charge),
            "{'fee':3,'cents':500}"
        ),
        ["a base class"] = new(
            new Balance(500),
            typeof(AuditedBalance),
            ".cents has an id.*as a member",
            typeof(BalanceWithAudit),
            "{'cents':500,'audit':null}"
        ),
        ["a base class and a new name"] = new(
            new Balance(500),
            typeof(AuditedTotal),
            ".cents has an id.*base classes",
            typeof(Total),
            "{'sum':500}"
        ),
        ["an empty base class"] = new(
            new Balance(500),
            typeof(EntityBalance),
            ".cents has an id.*base classes",
            typeof(Total),
            "{'sum':500}"
        ),
        ["a type that parses"] = new(
            new Code<string>("007"),
            typeof(Code<System.Numerics.BigInteger>),
            ".value has changed from string to biginteger.*add a member",
            typeof(MigratedCode),
            "{'value':'007','number':null}"
        ),
        ["a time gets a zone"] = new(
            new DateTime(2030, 1, 2),
            typeof(DateTimeOffset),
            " has changed from datetime to",
            typeof(DateTime?),
            "'2030-01-02T00:00:00'"
        ),
        ["a list becomes a stack"] = new(
            new List<int> { 1, 2 },
            typeof(Stack<int>),
            " has changed from list<int32> to stack",
            typeof(Queue<long>),
            "[1,2]"
        ),
        ["a class becomes a map"] = new(
            new Balance(500),
            typeof(Dictionary<int, long>),
            " has changed from Balance to map",
            typeof(Total),
            "{'sum':500}"
        ),
        ["deep in collections"] = new(
            new Dictionary<int, Charge[]> { [1] = [new(3, 500)] },
            typeof(Dictionary<int, SwappedIds[]>),
            "\\[]\\[].fee was",
            typeof(SortedDictionary<long, List<Reordered>>),
            "{'1':[{'cents':500,'fee':3}]}"
        ),
        ["swapped elements of a tuple"] = new(
            new Trip((1, 2)),
            typeof(ReturnTrip),
            ".stops has the element From.*Keep the order",
            typeof(RenamedTrip),
            "{'stops':{'item1':1,'item2':2}}"
        ),
        ["swapped enum names"] = new(
            Vote.No,
            typeof(SwappedVote),
            "\\(Yes\\) would be read as No.*JsonStringEnumMemberName",
            typeof(RenumberedVote),
            "'No'"
        ),
        ["merged enum values"] = new(
            Vote.No,
            typeof(MergedVote),
            "\\(No\\) would be merged with Yes.*Keep the numbers",
            typeof(LongerVote),
            "'No'"
        ),
        ["split enum values"] = new(
            MergedVote.No,
            typeof(Vote),
            "\\(No\\) would be merged with Yes, or be split",
            typeof(MergedVote?),
            "'Yes'"
        ),
        ["a name for the unassigned value"] = new(
            default(Vote),
            typeof(VoteFromZero),
            "\\(Yes\\) would be read wherever no value",
            typeof(LongerVote),
            "'0'"
        ),
        ["a flag that implies another"] = new(
            Rights.Write,
            typeof(ImpliedRights),
            "\\(Write\\) would stand for other flags.*a new name",
            typeof(MoreRights),
            "'Write'"
        ),
        ["swapped derived classes"] = new(
            new Code<Pet>(new Pet.Cat()),
            typeof(Code<SwappedPet>),
            ".value\\(Cat\\) would be read as Dog.*Alias",
            typeof(Code<RenamedPet>),
            "{'value':{'$type':'Cat'}}"
        ),
        ["declared as its base class"] = new(
            new Pet.Cat(),
            typeof(Pet),
            " was declared as Cat",
            typeof(RenamedPet.Kitten),
            "{}"
        ),
    };

    private static readonly Dictionary<string, Change> Risks = new()
    {
        ["a removed member"] = new(
            new Charge(3, 500),
            typeof(OnlyCents),
            ".fee was stored as '0'.*Retired\\(0\\)",
            typeof(RetiredFee),
            "{'cents':500}"
        ),
        ["a renamed member"] = new(
            new Code<int>(1),
            typeof(Total),
            ".value was stored as.*JsonPropertyName\\(\"value\"\\)",
            typeof(RenamedCode),
            "{'value':1}"
        ),
        ["no default"] = new(
            new OnlyCents(500),
            typeof(Charge),
            ".fee has no default.*a default value",
            typeof(FeeOfOne),
            "{'cents':500,'fee':1}"
        ),
        ["a narrower number"] = new(
            5_000_000_000,
            typeof(int),
            " has changed from int64 to int32",
            typeof(decimal),
            "5000000000"
        ),
        ["no null"] = new(
            new Code<int?>(null),
            typeof(Code<int>),
            ".value has changed from int32\\? to",
            typeof(Code<long?>),
            "{'value':null}"
        ),
        ["a removed enum value"] = new(
            LongerVote.Abstain,
            typeof(Vote),
            "\\(Abstain\\) is gone.*JsonStringEnumMemberName",
            typeof(RenumberedVote),
            "'Abstain'"
        ),
    };

    private readonly string _file = Path.GetTempFileName();

    public static TheoryData<string> Changes => [.. Conflicts.Keys, .. Risks.Keys];

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    public void Dispose() => File.Delete(_file);

    [Theory, MemberData(nameof(Changes))]
    public async Task The_schema_file_and_the_upgrade_refuse_an_incompatible_change_and_accept_its_remedy(string name)
    {
        var change = Conflicts.GetValueOrDefault(name) ?? Risks[name];
        var old = await StoreAsync(change.Value);
        old.CheckSchema(_file);
        var (committed, problem) = (File.ReadAllText(_file), "Crate.state.value" + change.Problem);

        AssertRefused(problem, () => TesterOf(change.Refused).CheckSchema(_file));
        AssertRefused(Risks.ContainsKey(name) ? "Crate/a: " : problem, () => Upgrade(old, change.Refused));
        Assert.Equal(committed, File.ReadAllText(_file));

        TesterOf(change.Remedied).CheckSchema(_file);
        Assert.Equal(change.Json, await ShowAsync(Upgrade(old, change.Remedied)));
    }

    [Fact]
    public async Task A_narrower_type_is_accepted_if_all_stored_values_fit() =>
        Assert.Equal("5", await ShowAsync(Upgrade(await StoreAsync(5L), typeof(int))));

    [Fact]
    public async Task An_enum_that_is_stored_as_a_number_keeps_its_numbers()
    {
        var old = await StoreAsync((Vote)4);

        AssertRefused("stored as '4'.*RenumberedVote.No. Keep its number 2", () =>
            Upgrade(old, typeof(RenumberedVote))
        );
        Assert.Equal("'4'", await ShowAsync(Upgrade(old, typeof(LongerVote))));
    }

    [Fact]
    public async Task A_combination_of_flags_may_grow_because_its_single_flags_are_stored() =>
        Assert.Equal("'Read, Write'", await ShowAsync(Upgrade(await StoreAsync(Rights.All), typeof(WiderRights))));

    [Fact]
    public async Task A_combination_that_is_stored_by_name_gets_no_new_flag()
    {
        var lines = (await StoreAsync(Rights.Write))
            .ExportRows()
            .Replace("\"Write\"", "\"All\"", StringComparison.Ordinal);

        AssertRefused("stored as 'All'.* Keep its number 3", () => TesterOf(typeof(WiderRights)).Import(lines));
        TesterOf(typeof(MoreRights)).Import(lines);
    }

    [Fact]
    public async Task A_retired_id_serves_only_its_old_member_even_if_the_class_was_never_called()
    {
        var first = await StoreAsync(new Charge(3, 500));
        var second = Upgrade(first, typeof(RetiredFee));

        AssertRefused("points would get the discarded values of '0'. Keep .Retired", () =>
            Upgrade(second, typeof(ReusedId))
        );
        Assert.Equal(await ShowAsync(first), await ShowAsync(Upgrade(second, typeof(Charge))));
        Assert.Equal("{'cents':500,'points':0}", await ShowAsync(Upgrade(second, typeof(FreshId))));
    }

    [Theory]
    [InlineData(10, false)]
    [InlineData(1000, true)]
    public async Task The_schema_of_a_class_that_is_not_called_changes_only_within_the_room_for_that(
        int bytes,
        bool isUpdated
    )
    {
        var old = await StoreAsync(new Charge(3, 500));
        var service = RestoreUnchecked(old.ExportRows(), typeof(Crate<RetiredFee>));
        service.Removals = Services.RemovalConsent.All;
        var runner = (GrainRunner)
            service.CreateRunner(service.Options, static (_, _, failure) => Assert.Fail($"{failure}"));
        runner.Open(service.State);
        var call = new RunningCall(runner, new(NextCallAfter(old)), monitor: null, bytes: 0);

        new SchemaStore(call.State, call.Classes).UpdateOutdated(call, bytes);

        Assert.Equal(isUpdated, call.State.ChangesSince(call.Start) is not []);
    }

    [Fact]
    public async Task The_name_under_which_a_member_was_stored_before_it_had_an_id_cannot_be_reused()
    {
        var third = Upgrade(Upgrade(await StoreAsync(new Plain(3, 500)), typeof(Charge)), typeof(Reordered));

        AssertRefused("fee was once stored as 'fee'", () => Upgrade(third, typeof(ReusedName)));
        Assert.Equal("{'cents':500,'points':0}", await ShowAsync(Upgrade(third, typeof(FreshId))));
    }

    [Fact]
    public async Task A_default_that_a_reader_has_seen_does_not_change()
    {
        var second = Upgrade(await StoreAsync(new OnlyCents(500)), typeof(FeeOfOne));
        Assert.Equal("{'cents':500,'fee':1}", await ShowAsync(second));

        AssertRefused("fee is 1 in the values that were stored without it, and would become 2", () =>
            Upgrade(second, typeof(FeeOfTwo))
        );
        Assert.Equal("{'cents':500}", await ShowAsync(Upgrade(second, typeof(OnlyCents))));
    }

    [Fact]
    public async Task The_default_of_a_member_that_all_values_have_may_change() =>
        Assert.Equal(
            "{'cents':500,'fee':1}",
            await ShowAsync(Upgrade(await StoreAsync(new FeeOfOne(500)), typeof(FeeOfTwo)))
        );

    [Fact]
    public async Task A_default_may_be_an_object_whose_class_grows()
    {
        var second = Upgrade(await StoreAsync(new Entity()), typeof(Initialized<Entity>));
        Assert.Equal("{'value':{}}", await ShowAsync(second));

        Assert.Equal("{'value':{'value':0}}", await ShowAsync(Upgrade(second, typeof(Initialized<Initialized<int>>))));
    }

    [Theory]
    [InlineData(nameof(IMessageGrain.Announce), "event Parcel<Charge>.content.fee was")]
    [InlineData(nameof(IMessageGrain.Stream), "event Charge.fee was")]
    [InlineData(nameof(IMessageGrain.Listen), "callback OnItem.fee was")]
    [InlineData(nameof(IMessageGrain.Inquire), "callback OnAnswer.fee was")]
    [InlineData(nameof(IMessageGrain.Order), "event Parcel<Charge>.content.fee was")]
    public void The_types_of_messages_are_compared(string method, string problem)
    {
        var old = new ReplicatedGrainTester(ServicesFor(new Charge(3, 500)), typeof(MessageGrain<Charge>));
        old.Run(new("MessageGrain", "a", method, []), isReadOnly: false);
        old.CheckSchema(_file);
        File.WriteAllText(_file, Rename(File.ReadAllText(_file)));
        var next = new ReplicatedGrainTester(typeof(MessageGrain<SwappedIds>));

        AssertRefused(problem, () => next.Import(Rename(old.ExportRows())));
        AssertRefused("fee was stored as '0'", () => next.CheckSchema(_file));

        // One assembly cannot have two versions of a class under one name.
        static string Rename(string text) => text.Replace("+Charge", "+SwappedIds", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(nameof(IMessageGrain.Announce))]
    [InlineData(nameof(IMessageGrain.Stream))]
    [InlineData(nameof(IMessageGrain.Listen))]
    [InlineData(nameof(IMessageGrain.Inquire))]
    [InlineData(nameof(IMessageGrain.Order))]
    public void A_message_gets_no_member_with_a_computed_default(string method)
    {
        var old = new ReplicatedGrainTester(ServicesFor(new Charge(3, 500)), typeof(MessageGrain<Charge>));
        old.Run(new("MessageGrain", "a", method, []), isReadOnly: false);

        AssertRefused("reference is new and has a computed default.*a constant default", () => Change(typeof(Stamped)));
        Change(typeof(Unstamped));

        void Change(Type type) =>
            new ReplicatedGrainTester(typeof(MessageGrain<>).MakeGenericType(type)).Import(
                old.ExportRows()
                    .Replace("+Charge", $"+{type.Name}", StringComparison.Ordinal)
                    .Replace("<Charge>", $"<{type.Name}>", StringComparison.Ordinal)
            );
    }

    [Theory]
    [InlineData(typeof(Unsorted.Pigeonhole), typeof(Sorted.Pigeonhole), "call Post.letter..reference is new")]
    [InlineData(typeof(Diary<Charge>), typeof(Diary<Stamped>), "\\$events.reference is new")]
    public void Neither_does_a_one_way_argument_that_a_state_shares_nor_a_journal(Type first, Type next, string problem)
    {
        new ReplicatedGrainTester(first).CheckSchema(_file);

        AssertRefused(problem, () => new ReplicatedGrainTester(next).CheckSchema(_file));
    }

    [Fact]
    public void A_computed_default_that_a_state_has_got_earlier_does_not_keep_its_class_out_of_messages()
    {
        var tester = new ReplicatedGrainTester(typeof(Sorted.Pigeonhole));
        tester.CheckSchema(_file);
        var earlier = File.ReadAllText(_file)
            .Replace("type=guid", "type=guid default=computed", StringComparison.Ordinal);
        File.WriteAllText(_file, earlier);

        tester.CheckSchema(_file);

        Assert.Contains("member reference type=guid default=computed", File.ReadAllText(_file));
    }

    [Fact]
    public async Task The_states_parameters_and_kept_results_of_a_grain_keep_their_places()
    {
        var old = new ReplicatedGrainTester(typeof(First.Teller));
        await old.GetGrain<First.ITeller>("a").WithCallId("1").Send();
        var remedied = new ReplicatedGrainTester(typeof(Remedied.Teller));

        Assert.All(
            [
                "Teller.paid was injected as paid, which now gets 'owed'",
                "Teller.notes was retired.*choose another name",
                "call Pay\\(fee\\) has another position.*add a method",
                "result Send has changed from string to guid.*add a method",
            ],
            problem =>
                AssertRefused(problem, () => new ReplicatedGrainTester(typeof(Broken.Teller)).Import(old.ExportRows()))
        );
        remedied.Import(old.ExportRows(), "*");
        remedied.RunScheduledWork();

        Assert.Equal(
            "paid 3, owed 500 EUR, limit 9 of a, 0 memos",
            await remedied.GetGrain<Remedied.ITeller>("a").Send()
        );
    }

    [Theory]
    [InlineData(@"Quote\(price\) has the element Fee")]
    [InlineData(@"Quote\(\)\[].stops has the element From")]
    [InlineData(@"Open\(board\).Show\(price\) has the element Fee")]
    [InlineData(@"call Refund\(fee\) has another position")]
    public async Task Positional_parameters_and_tuple_elements_cannot_be_reordered_even_if_they_are_not_stored(
        string problem
    )
    {
        var old = new ReplicatedGrainTester(typeof(InOrder.Kiosk));
        await old.GetGrain<InOrder.IKiosk>("a").Open(board: null);

        AssertRefused(problem, () => new ReplicatedGrainTester(typeof(OutOfOrder.Kiosk)).Import(old.ExportRows()));
    }

    [Fact]
    public async Task A_new_required_member_gets_no_default()
    {
        var old = await StoreAsync(new Plain(3, 500));

        AssertRefused("'currency', which has no default", () => Upgrade(old, typeof(WithRequired)));
    }

    [Fact]
    public void An_exception_with_a_named_tuple_sends_only_its_message() =>
        Assert.Equal(
            "Late. The exception cannot be kept: LateException.trip.stops has a tuple with names. Use a record.",
            GrainFailure.ToRejection(new LateException(new((1, 2))), suffix: "").Message
        );

    [Theory]
    [InlineData(
        typeof(Keys<Vote>),
        typeof(Keys<RenumberedVote>),
        "keys\\[key]\\(Yes\\) is in the key",
        typeof(Keys<LongerVote>)
    )]
    [InlineData(
        typeof(Keys<Charge>),
        typeof(Keys<Reordered>),
        "Keep its members and their order",
        typeof(Keys<ReusedId>)
    )]
    [InlineData(typeof(Keys<int>), typeof(Keys<decimal>), "from int32 to decimal", typeof(Keys<long>))]
    [InlineData(typeof(Diary<Charge>), typeof(Diary<SwappedIds>), "\\$events.fee was stored", typeof(Diary<Reordered>))]
    [InlineData(typeof(Keys<int>), typeof(First.Teller), "Rack is not among the tester's grains", typeof(Keys<int>))]
    public void The_schema_file_covers_keys_and_journals(Type first, Type refused, string problem, Type remedied)
    {
        new ReplicatedGrainTester(first).CheckSchema(_file);

        AssertRefused(problem, () => new ReplicatedGrainTester(refused).CheckSchema(_file));
        new ReplicatedGrainTester(remedied).CheckSchema(_file);
    }

    [Fact]
    public async Task New_methods_can_replace_those_whose_signatures_must_stay()
    {
        var old = new ReplicatedGrainTester(typeof(First.Teller));
        await old.GetGrain<First.ITeller>("a").WithCallId("1").Send();
        old.CheckSchema(_file);
        var next = new ReplicatedGrainTester(typeof(Replaced.Clerk));

        next.CheckSchema(_file);
        next.Import(old.ExportRows(), "*");
        next.RunScheduledWork();

        Assert.Equal("""{"$fields":{"net":497}}""", $"{await next.GetStateAsync<Replaced.IClerk>("a", Cancelled)}");
    }

    /// <summary>An edited file stands for the earlier version. Each remedy is to keep what that version had.</summary>
    [Theory]
    [InlineData("name=IClerk", "name=IRack", "Teller was IRack, whose data IClerk would get")]
    [InlineData("IClerk type=string", "IClerk type=guid", "had keys of the type guid")]
    [InlineData("name=PayFeeFirst", "name=PayCentsFirst", "call PayCentsFirst would be taken for PayFeeFirst")]
    [InlineData("call PayCentsFirst", "call Refund", "call Refund is gone")]
    [InlineData("parameter 1 name=fee", "parameter 2 name=tip", "tip. is gone")]
    [InlineData("retired notes", "retired memos", "Teller.memos is gone")]
    [InlineData("retired currency", "retired 7", "no longer retires '7'")]
    [InlineData("dictionary keys", "queue keys", "Rack.keys was a queue")]
    [InlineData("enum Vote", "flags Vote", "Keep .Flags. on Vote")]
    [InlineData("retired _note", "member euros name=other type=int32", "would read both euros and other")]
    [InlineData("retired profile", "event Bank.Lent name=Lent type=int32", "event Lent is gone")]
    [InlineData("retired profile", "event OrleansPbft.ReplicatedGrains.Tests.Added", "Added was retired")]
    public void The_schema_file_reports_conflicts_with_an_earlier_version(string now, string before, string problem)
    {
        var tester = new ReplicatedGrainTester(typeof(Replaced.Clerk), typeof(Keys<Vote>), typeof(Wallet));
        tester.CheckSchema(_file);

        File.WriteAllText(_file, File.ReadAllText(_file).Replace(now, before, StringComparison.Ordinal));

        AssertRefused(problem, () => tester.CheckSchema(_file));
    }

    [Theory]
    [InlineData(typeof(RenamedEvent), "Repaid", "Bank", true)]
    [InlineData(typeof(RenamedEvent), "Repaid", "Shop", false)]
    [InlineData(typeof(RenamedEvent), "Repaid", null, false)]
    [InlineData(typeof(Added), "OrleansPbft.ReplicatedGrains.Tests.Added", null, true)]
    [InlineData(typeof(Added), "Added", null, false)]
    public void An_alias_stands_for_an_events_old_full_name(Type type, string name, string? space, bool matches) =>
        Assert.Equal(matches, TypeNames.IsNamed(type, name, space));

    [Alias("Bank.Repaid")]
    public sealed record RenamedEvent(long Cents);

    [Fact]
    public void A_retired_event_keeps_its_name_reserved()
    {
        File.WriteAllText(_file, "grain Wallet type=string\n  event Bank.Spent name=Spent type=int32\n");

        new ReplicatedGrainTester(typeof(Wallet)).CheckSchema(_file);

        Assert.Contains("  event Bank.Spent name=Spent", File.ReadAllLines(_file));
    }

    [Fact]
    public void The_schema_file_is_stable_and_keeps_the_entries_of_earlier_versions()
    {
        const string Expected = """
            # What the replicated grains store. A test updates this file. Commit it with the code.

            grain Teller name=ITeller type=string
              fields $fields type=Teller
              list memos type=string
              list owed type=int64
              list paid type=int64
              call Pay
                parameter 0 name=fee type=int64
                parameter 1 name=cents type=int64
                parameter 2 name=currency type=string default=EUR
              result Send type=string
              retired notes
              class Teller
                member 0 name=currency type=string
                  was currency
                member 1 name=limit type=string default="limit%209"
                member 2 name=owner type=string default=computed

            """;
        new ReplicatedGrainTester(typeof(First.Teller)).CheckSchema(_file);

        for (var run = 0; run < 2; run++)
        {
            new ReplicatedGrainTester(typeof(Remedied.Teller)).CheckSchema(_file);
            Assert.Equal(Expected, File.ReadAllText(_file), ignoreLineEndingDifferences: true);
        }
    }

    [Theory]
    [InlineData("<<<<<<< HEAD")]
    [InlineData("      member a type=int32")]
    [InlineData("  state a typo=int32")]
    [InlineData("  value A number=x")]
    public void A_malformed_file_is_refused_with_its_line(string line)
    {
        File.WriteAllText(_file, $"grain Crate\r\n{line}\r\n");

        AssertRefused("Line 2 of the schema is malformed", () => TesterOf(typeof(int)).CheckSchema(_file));
    }

    [Fact]
    public async Task An_unchecked_version_fails_only_the_calls_of_its_class_and_changes_nothing()
    {
        var lines = (await StoreAsync(new Charge(3, 500))).ExportRows();
        var classes = new GrainClasses(
            [typeof(Crate<SwappedIds>), typeof(First.Teller)],
            ServicesFor(new SwappedIds(1, 2))
        );
        var service = new ReplicatedGrainService(classes) { Options = new() { Cluster = new(4) } };
        service.Restore(new TestReplica(classes).Parse(lines));
        var context = new OperationContext(new(1), new(1), new(9), 0, 0, FormatVersions.Newest);

        Assert.All(
            [
                Assert.Throws<OperationRejectedException>(() =>
                    service.Apply(new GrainCall("Crate", "a", "Fill", []).Encode(), context)
                ),
                Assert.Throws<OperationRejectedException>(() =>
                    service.Query(GrainCall.GetState("Crate", "a").Encode())
                ),
            ],
            static refusal => Assert.Contains("would misread stored data. Crate.state.value.fee", refusal.Message)
        );
        Assert.Equal(lines, TestReplica.Export(service.State));
        service.Apply(new GrainCall("Teller", "a", "Send", []).Encode(), context);
        Assert.Contains("fee was stored", Assert.Single(service.FindLosses(service.State)));
    }

    [Fact]
    public async Task A_result_that_is_first_kept_after_the_check_does_not_block_its_class()
    {
        var old = new ReplicatedGrainTester(typeof(First.Teller));
        await old.GetGrain<First.ITeller>("a").WithCallId("1").Send();
        var lines = old.ExportRows()
            .Replace("result Send type=string", "result Send type=guid", StringComparison.Ordinal);
        var service = RestoreUnchecked(lines, typeof(First.Teller));
        Assert.Contains("result Send has changed", Assert.Single(service.FindLosses(service.State)));

        service.Apply(new GrainCall("Teller", "b", "Send", []).Encode(), NextCallAfter(old));

        Assert.True(service.Values.Contains("Teller/b"));
        Assert.Empty(service.FindLosses(service.State));
    }

    [Theory]
    [InlineData(typeof(Broken.Teller))] // conflicts with the schema
    [InlineData(typeof(Crate<int>))] // lacks the receiver
    public async Task A_one_way_call_waits_for_a_version_that_can_run_it(Type unfit)
    {
        var old = new ReplicatedGrainTester(typeof(First.Teller));
        await old.GetGrain<First.ITeller>("a").Send();
        var service = RestoreUnchecked(old.ExportRows(), unfit);
        var remedied = new ReplicatedGrainTester(typeof(Remedied.Teller));
        service.Apply(GrainCall.WhoAmI.Encode(), NextCallAfter(old)); // fits the state to the classes, in place of a poll

        for (var polls = 1; polls <= 3; polls++)
        {
            old.Time += TimeSpan.FromMinutes(1);
            service.Apply(GrainCall.Remind.Encode(), NextCallAfter(old));
            Assert.Equal(polls, Assert.Single(new WorkStore(service.Values).All).Hold!.Attempts);
        }

        remedied.Import(TestReplica.Export(service.State), "*");
        remedied.Time = old.Time.AddHours(1);
        remedied.RunScheduledWork();

        Assert.StartsWith("paid 3, owed 500", await remedied.GetGrain<Remedied.ITeller>("a").Send());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_import_converts_more_Base64_than_a_call_could()
    {
        var bytes = new byte[3 << 20];
        new Random(1).NextBytes(bytes);
        var text = Convert.ToBase64String(bytes);
        var lines = (await StoreAsync(Array.Empty<byte>())).ExportRows();
        File.WriteAllText(_file, lines.Replace("""{"$base64":""}""", $"\"{text}\"", StringComparison.Ordinal));

        var imported = ImportTests.Export(ImportTests.ImportFile(_file, [typeof(Crate<byte[]>)]));

        Assert.Contains($$"""{"$base64":"{{text}}"}""", imported, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_import_compares_the_exported_schema_and_records_one_for_lines_without_it()
    {
        var lines = (await StoreAsync(new Charge(3, 500))).ExportRows().Split('\n');
        File.WriteAllLines(_file, lines);
        AssertRefused("fee was stored", () => ImportTests.ImportFile(_file, [typeof(Crate<SwappedIds>)]));

        File.WriteAllLines(
            _file,
            lines.Where(static line => !line.Contains(SchemaStore.Prefix, StringComparison.Ordinal))
        );
        var imported = ImportTests.Export(ImportTests.ImportFile(_file, [typeof(Crate<Charge>)]));

        AssertRefused("fee was stored", () => TesterOf(typeof(SwappedIds)).Import(imported));
    }

    [Fact]
    public async Task Exports_of_different_versions_cannot_be_joined()
    {
        var other = (await StoreAsync(new SwappedIds(3, 500)))
            .ExportRows()
            .Replace("Crate/a", "Crate/b", StringComparison.Ordinal);

        File.WriteAllText(_file, (await StoreAsync(new Charge(3, 500))).ExportRows() + other);

        AssertRefused("another ~schema/Crate", () => ImportTests.ImportFile(_file, [typeof(Crate<Charge>)]));
    }

    [Fact]
    public void A_default_that_an_import_has_relied_on_does_not_change()
    {
        File.WriteAllText(
            _file,
            $$"""{"service":"{{ReplicatedGrainService.TableName}}","key":"Crate/a","json":{"state":{"value":{"1":5} } } }"""
        );

        var imported = ImportTests.Export(
            ImportTests.CreateImport([typeof(Crate<FeeOfOne>)]).Run(_file, allowsDefaults: true).State
        );

        AssertRefused("fee is 1 in the values", () => TesterOf(typeof(FeeOfTwo)).Import(imported));
    }

    [Theory]
    [InlineData("Crate/state", typeof(FeeOfOne), true)]
    [InlineData("Crate/state", typeof(OnlyCents), false)]
    [InlineData("Crate/labels/", typeof(FeeOfOne), false)]
    public async Task A_projection_is_filled_again_only_if_its_source_has_changed(
        string source,
        Type next,
        bool isFilled
    )
    {
        var old = await StoreAsync(new OnlyCents(500));
        var position = await new ChangeReader(old, [source]).GetLatestAsync(Cancelled);

        var reader = new ChangeReader(Upgrade(old, next), [source]);

        Assert.Equal(isFilled, await reader.ReadAsync(position, Cancelled) is null);
        Assert.NotNull(await reader.ReadAsync(await reader.GetLatestAsync(Cancelled), Cancelled));
    }

    private static void AssertRefused(string pattern, Action upgrade) =>
        Assert.Matches(pattern, Assert.Throws<InvalidDataException>(upgrade).Message);

    private static ReplicatedGrainService RestoreUnchecked(string lines, Type grain)
    {
        var classes = new GrainClasses([grain], ServicesFor(value: null));
        var service = new ReplicatedGrainService(classes) { Options = new() { Cluster = new(4) } };
        service.Restore(new TestReplica(classes).Parse(lines));
        return service;
    }

    private static OperationContext NextCallAfter(ReplicatedGrainTester old) =>
        new(new(1), new(old.Time.AddMinutes(1).ToUnixTimeMilliseconds() * 1000), new(99), 0, 0, FormatVersions.Newest);

    private static ServiceProvider ServicesFor(object? value) =>
        new ServiceCollection().AddSingleton<Func<object?>>(() => value).BuildServiceProvider();

    private static ReplicatedGrainTester TesterOf(Type type, object? value = null) =>
        new(ServicesFor(value), typeof(Crate<>).MakeGenericType(type));

    private static async Task<ReplicatedGrainTester> StoreAsync(object value)
    {
        var tester = TesterOf(value.GetType(), value);
        await tester.GetGrain<ICrate>("a").Fill();
        return tester;
    }

    private static ReplicatedGrainTester Upgrade(ReplicatedGrainTester old, Type type)
    {
        var next = TesterOf(type);
        next.Import(old.ExportRows(), "*");
        return next;
    }

    private static async Task<string> ShowAsync(ReplicatedGrainTester tester) =>
        $"{await tester.GetStateAsync<ICrate>("a", Cancelled)}"["""{"state":{"value":""".Length..^2].Replace('"', '\'');

    /// <param name="Problem">A pattern for the refusal, after the path of the value.</param>
    /// <param name="Json">The value as the remedied type reads it.</param>
    private sealed record Change(object Value, Type Refused, string Problem, Type Remedied, string Json);
}
