using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.GrainStore;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Services;

namespace OrleansPbft.Attacks;

/// <summary>The grains' state, attacks on the grains' methods, and an attack for each built-in call.</summary>
internal static class GrainAttacks
{
    public const string OwnDomain = "attacker";

    private const int ReadableGrains = 4000;
    private const int LargeChars = 6_000_000;
    private const int CharsPerWrite = 600_000; // nearly all that one call may change
    private const int NamedClients = 1000;

    private static readonly string[] Sources = [$"{nameof(ReadableGrain)}/{GrainRecord.Fields}"];

    public static string[] Roles { get; } = [.. Enumerable.Range(0, 32).Select(static role => $"role{role}")];

    public static OperationAttack[] All { get; } =
    [
        Of("Method/compute", "divides decimals", static _ =>
                Call<WorkloadGrain>("full", nameof(IWorkloadGrain.Compute), 50_000)
            )
            .AsRead(),
        Of("Method/compute", "divides decimals, in 4 requests at a time", static _ =>
            Call<WorkloadGrain>("full", nameof(IWorkloadGrain.Compute), 50_000)
        ) with
        {
            InFlight = 4,
        },
        .. ShortCalls("Method/short", "full requests of a fifth of that work in each call").OrderedAndRead(),
        ShortCalls("Method/gaps", "one such call at a time, in every gap") with
        {
            OperationsPerRequest = 1,
            InFlight = 1,
        },
        ShortCalls("Method/staggered", "16 such calls, at one replica after another").AsRead() with
        {
            OperationsPerRequest = 16,
            IsStaggered = true,
        },
        ShortCalls("Method/keys", "16 such calls, from each of 8 keys of one organisation") with
        {
            OperationsPerRequest = 16,
            InFlight = 1,
            Keys = 8,
        },
        Of("Method/busy", "the cheapest read, one at a time, to count as busy", static _ =>
                Call<WorkloadGrain>("full", nameof(IWorkloadGrain.Compute), 0)
            )
            .AsRead() with
        {
            OperationsPerRequest = 1,
            InFlight = 1,
        },
        Differing("Method/differ", "full requests on which the replicas differ, from 8 keys of one organisation") with
        {
            InFlight = 1,
            Keys = 8,
        },
        Differing("Method/differ-singly", "single calls on which the replicas differ, 16 at a time") with
        {
            OperationsPerRequest = 1,
            InFlight = 16,
        },
        Of("Method/write", "scattered entries of a dictionary", static _ =>
            Call<WorkloadGrain>("full", nameof(IWorkloadGrain.Write), RandomItem(), 10_000)
        ),
        Of("Method/look-up", "scattered entries of a dictionary", static _ =>
                Call<WorkloadGrain>("full", nameof(IWorkloadGrain.LookUp), RandomItem(), 40_000)
            )
            .AsRead(),
        Of("Method/clear", "fills and clears dictionaries", static number =>
            number % 2 == 0
                ? Call<WorkloadGrain>("cleared", nameof(IWorkloadGrain.Write), 0, 40)
                : Call<WorkloadGrain>("cleared", nameof(IWorkloadGrain.Clear))
        ),
        Of("Method/large", "rewrites a state of 600 KB", static _ =>
            Call<ReadableGrain>("rewritten", nameof(IReadableGrain.SetText), CharsPerWrite)
        ),
        Of("Method/append", "changes one byte of a state of 6 MB", static _ =>
            Call<ReadableGrain>("large", nameof(IReadableGrain.Append), 1)
        ),
        Of("Method/ids", "new call ids", static _ =>
            Call<WorkloadGrain>("ids", nameof(IWorkloadGrain.Increment)) with
            {
                Id = $"{Guid.NewGuid()}",
            }
        ),
        Of("Method/history", "more entries than fit, with the longest key", static _ =>
                Call<HistoryGrain>(
                    "author",
                    nameof(IHistoryGrain.WriteTo),
                    new string('€', GrainInterface.MaxKeyChars),
                    int.MaxValue
                )
            )
            .RejectedWith("so it was stopped"),
        Of("Method/publish", "small events", static _ =>
            Call<ReadableGrain>("0", nameof(IReadableGrain.Announce), 100)
        ),
        Of("Method/one-way", "queues writes, which the silos poll for", static _ => WriteLater()) with
        {
            OperationsPerRequest = 1,
            InFlight = 1,
        },
        Of("Remind", "queues writes, and polls too", static number =>
            number % 8 == 0 ? WriteLater() : GrainCall.Remind
        ) with
        {
            OperationsPerRequest = 8,
        },
        Of("Describe", "all contracts", static _ => GrainCall.Describe).AsRead(),
        Of("WhoAmI", "256 needless arguments", static _ =>
                GrainCall.WhoAmI with
                {
                    Args = [.. Enumerable.Repeat(JsonElement.Parse("0"), 256)],
                }
            )
            .AsRead(),
        Of("ListKeys", "short pages before large states", static _ =>
                GrainCall.ListKeys(nameof(ReadableGrain), "998", limit: 2)
            )
            .AsRead(),
        .. Of("FindKeys", "full pages", static _ =>
                GrainCall.FindKeys(
                    nameof(ReadableGrain),
                    nameof(ReadableGrain.Text),
                    RangeQuery.All,
                    after: null,
                    limit: 1000
                )
            )
            .OrderedAndRead(),
        Of("ReadEntries", "full pages", static _ =>
                GrainCall.ReadEntries(
                    nameof(WorkloadGrain),
                    "full",
                    new("items", RangeQuery.All, After: null, Limit: 1000)
                )
            )
            .AsRead(),
        Of("ReadHistory", "full pages", static _ =>
                GrainCall.ReadHistory(nameof(HistoryGrain), "full", new() { Limit = HistoryQuery.MaxLimit })
            )
            .AsRead(),
        Of("ListIndexes", "one index", static _ => GrainCall.ListIndexes(nameof(ReadableGrain))).AsRead(),
        Of("ListUnindexedKeys", "empty pages", static _ =>
                GrainCall.ListUnindexedKeys(nameof(ReadableGrain), nameof(ReadableGrain.Text), after: null, limit: 1000)
            )
            .AsRead(),
        Of("GetMigrationStatus", "no failed grains", static _ =>
                GrainCall.GetMigrationStatus(nameof(ReadableGrain), after: null)
            )
            .AsRead(),
        Of("GetSchema", "the states", static _ => GrainCall.GetSchema(nameof(ReadableGrain))).AsRead(),
        Of("ListStates", "full pages", static _ => GrainCall.ListStates(nameof(ReadableGrain), null, limit: 1000))
            .AsRead(),
        Of("FindStates", "full pages", static _ =>
                GrainCall.FindStates(
                    nameof(ReadableGrain),
                    nameof(ReadableGrain.Text),
                    RangeQuery.All,
                    null,
                    1000,
                    false
                )
            )
            .AsRead(),
        Of("ReadState", "the first part of a state of 6 MB", static _ =>
                GrainCall.ReadState(nameof(ReadableGrain), "large", offset: 0, digest: null)
            )
            .AsRead(),
        Of("GetOutcome", "the longest id", static _ => GrainCall.GetOutcome(new('x', GrainCall.MaxIdChars))).AsRead(),
        Of("Exists", "a state of 6 MB", static _ => GrainCall.Exists(nameof(ReadableGrain), "large")).AsRead(),
        (
            Of("GetState", "a state of 6 MB, which fits no reply", static _ =>
                GrainCall.GetState(nameof(ReadableGrain), "large")
            ) with
            {
                Expected = ExecutionStatus.ResultTooLarge,
            }
        ).AsRead(),
        Of("ReadEvents", "full pages of one grain", static _ =>
                GrainCall.ReadEvents(nameof(ReadableGrain), "0", after: null)
            )
            .AsRead(),
        Of("WaitForEvents", "a position that the log has never had", static _ =>
                GrainCall.WaitForEvents(nameof(ReadableGrain), key: null, new(new(int.MaxValue), 0, 0))
            )
            .AsRead(),
        Of("LatestEvent", "the feed of changes", static _ => GrainCall.LatestEvent(ChangeFeed.Log)).AsRead(),
        new OperationAttack("Grains/ReadChanges", "full pages without a wanted change", PrepareChangesAsync).AsRead(),
        Of("ScanValues", "loads a state of 6 MB", static _ =>
                GrainCall.ScanValues(Sources, seen: null, $"{nameof(ReadableGrain)}/999")
            )
            .AsRead(),
        Of("ReadValue", "the end of a state of 6 MB", static _ =>
                GrainCall.ReadValue(Sources[0], seen: null, $"{nameof(ReadableGrain)}/large", LargeChars, digest: null)
            )
            .AsRead(),
        (
            OfOutbox("IsWaiting", "a request of 16 KB", static id =>
                GrainCall.IsWaiting(id, AttackedFederation.FaultyMember)
            ) with
            {
                ExpectedText = "true",
            }
        ).AsRead(),
        OfOutbox("Answer", "wrong signatures", static id =>
                GrainCall.Answer(
                    id,
                    new MemberAnswer(AttackedFederation.FaultyMember, OutboxStatus.Answered, "1"),
                    AdministrationAttacks.WrongSignature
                )
            )
            .RejectedWith("not signed"),
        OfOutbox("DecideWork", "wrong signatures", static _ =>
                GrainCall.DecideWork(
                    new WorkDecision(AttackedFederation.FaultyMember, Id: default, Discards: true),
                    AdministrationAttacks.WrongSignature
                )
            )
            .RejectedWith("not signed"),
        Of("GetSealingKey", "scattered domains", static number => GrainCall.GetSealingKey($"domain{number}")).AsRead(),
        Of("SetSealingKey", "a signature of another version", static _ => GrainCall.SetSealingKey(WronglySignedKey))
            .RejectedWith("has not signed"),
        Of("SetRoles", "32 roles", SetRoles),
        Of("AllowUsers", "32 roles", static number =>
            number % 2 == 0 ? SetRoles(number) : GrainCall.AllowUsers(ClientOf(number - 1), new(OwnDomain, Roles))
        ),
        Of("RemoveRoles", "sets and removes 32 roles", static number =>
            number % 2 == 0 ? SetRoles(number) : GrainCall.RemoveRoles(ClientOf(number - 1))
        ),
        Of("ListClients", "full pages", static number => GrainCall.ListClients($"name{number % NamedClients}"))
            .AsRead(),
        .. SignedCallAttacks.All,
        Of("CheckSigner", "scattered keys", static number => GrainCall.CheckSigner(ClientOf(number))).AsRead(),
    ];

    public static GrainCall Call<TGrain>(string key, string method, params object[] arguments) =>
        new(
            typeof(TGrain).Name,
            key,
            method,
            [.. arguments.Select(static argument => JsonSerializer.SerializeToElement(argument))]
        );

    public static async Task FillAsync(AttackedFederation federation)
    {
        await Console.Error.WriteLineAsync("Filling the grains");
        GrainCall[] calls =
        [
            .. Enumerable
                .Range(0, WorkloadGrain.Capacity / 2000)
                .Select(static part => Call<WorkloadGrain>("full", nameof(IWorkloadGrain.Write), part * 2000, 2000)),
            .. Enumerable.Repeat(
                Call<ReadableGrain>("large", nameof(IReadableGrain.Append), CharsPerWrite),
                LargeChars / CharsPerWrite
            ),
            Call<ReadableGrain>("0", nameof(IReadableGrain.Announce), 1000),
            Call<HistoryGrain>("author", nameof(IHistoryGrain.WriteTo), "full", HistoryQuery.MaxLimit),
        ];
        await federation.CallAllAsync(GrainCall.Service, calls.Select(static call => call.Encode()), perRequest: 1);
        await ChangeReadableGrainsAsync(federation, ReadableGrains);
    }

    private static OperationAttack Of(string name, string input, Func<int, GrainCall> call) =>
        new($"{GrainCall.Service}/{name}", input, number => call(number).Encode());

    private static OperationAttack ShortCalls(string name, string input) =>
        Of(name, input, static _ => Call<WorkloadGrain>("full", nameof(IWorkloadGrain.Compute), 10_000));

    private static OperationAttack Differing(string name, string input) =>
        Of(name, input, static _ => Call<WorkloadGrain>("differing", nameof(IWorkloadGrain.Differ))) with
        {
            Expected = ExecutionStatus.NotAgreed,
        };

    private static OperationAttack OfOutbox(string name, string input, Func<Guid, GrainCall> call) =>
        new($"{GrainCall.Service}/{name}", input, async federation =>
        {
            var order = Call<WorkloadGrain>(
                "outbox",
                nameof(IWorkloadGrain.Order),
                AttackedFederation.FaultyMember,
                16_000
            );
            var operation = call(
                    JsonSerializer.Deserialize<Guid>(await federation.CallAsync(GrainCall.Service, order.Encode()))
                )
                .Encode();
            return _ => operation;
        });

    private static async Task<OperationSource> PrepareChangesAsync(AttackedFederation federation)
    {
        var latest = await federation.CallAsync(GrainCall.Service, GrainCall.LatestEvent(ChangeFeed.Log).Encode());
        await ChangeReadableGrainsAsync(federation, count: 5000);
        var operation = GrainCall.ReadChanges([], seen: null, ServiceJson.Decode<EventPosition>(latest)).Encode();
        return _ => operation;
    }

    private static Task ChangeReadableGrainsAsync(AttackedFederation federation, int count) =>
        federation.CallAllAsync(
            GrainCall.Service,
            Enumerable
                .Range(0, count)
                .Select(static key => Call<ReadableGrain>($"{key}", nameof(IReadableGrain.SetText), 1).Encode()),
            perRequest: 250
        );

    private static GrainCall WriteLater() => Call<WorkloadGrain>("full", nameof(IWorkloadGrain.WriteLater), 10, 2000);

    private static PublishedKey WronglySignedKey => field ??= SignWrongly();

    private static PublishedKey SignWrongly()
    {
        using var key = KeyPair.Create();
        return PublishedKey.Create(OwnDomain, version: 2, key.PublicKey, key) with { Version = 1 };
    }

    private static GrainCall SetRoles(int number) =>
        GrainCall.SetRoles($"{ConsentOf(number)}", ConsentOf(number).Name, Roles);

    private static KeyConsent ConsentOf(int number) =>
        AdministrationAttacks.ConsentOf(number % NamedClients, $"name{number % NamedClients}@{OwnDomain}");

    private static string ClientOf(int number) => $"{ConsentOf(number).Client}";

    private static int RandomItem() => Random.Shared.Next(WorkloadGrain.Capacity);
}
