using System.Text.Json;
using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using OrleansPbft.Client;
using OrleansPbft.Server;
using OrleansPbft.Testing;
using OrleansPbft.Tests;
using static OrleansPbft.ReplicatedGrains.Tests.Indexes.AssetTester;

namespace OrleansPbft.ReplicatedGrains.Tests.Indexes;

/// <summary>A query finds every grain in its range, or fails.</summary>
public sealed class CompleteQueryTests : IDisposable
{
    private static readonly ValueRange Ann = ValueRange.Of("ann");

    private readonly DirectoryInfo _files = Directory.CreateTempSubdirectory("orleanspbft-indexes-");

    public void Dispose() => _files.Delete(recursive: true);

    [Fact]
    public async Task A_part_that_is_null_sorts_first_and_equals_no_text()
    {
        var tester = Start<Route>();
        string?[] colours = [null, "", "\0", "\0a", "\u0001", "red"];
        foreach (var (number, colour) in colours.Index())
            await tester.Asset($"{9 - number}").Store(new("ann", colour));
        await tester.Asset("ownerless").Store(new(null!, "red"));
        await tester.Asset("blank").Store(new(null!, Colour: null));

        Assert.Equal("9 8 7 6 5 4", await tester.FindAsync(Ann));
        Assert.Equal("4 5 6 7 8 9", await tester.FindAsync(Ann.Descending()));
        Assert.Equal("ownerless 9 8 7 6 5 4", await tester.FindAsync(ValueRange.All));
        Assert.Equal("8", await tester.FindAsync(ValueRange.Of(("ann", ""))));
        Assert.Equal("7", await tester.FindAsync(ValueRange.Of(("ann", "\0"))));
        Assert.Equal("8 7 6 5 4", await tester.FindAsync(Ann.StartingWith("")));
        Assert.Equal("8 7 6 5 4", await tester.FindAsync(Ann.From("")));
        Assert.Equal("7 6", await tester.FindAsync(Ann.StartingWith("\0")));
        Assert.Equal("9", await tester.FindAsync(Ann.Before("")));
        Assert.Equal("", await tester.FindAsync(ValueRange.Of("")));
        Assert.Equal(
            "9 running 8 7 6 5 4",
            await tester.Asset("running").StoreAndFind(new("ann", Colour: null), "ann")
        );
    }

    [Fact]
    public void Raising_the_format_fills_an_index_with_a_nullable_part_again_and_no_other()
    {
        ProtocolOptions first = new()
        {
            Cluster = new(4),
            LedgerMiB = 16,
            FormatVersion = 1,
        };
        var grains = new ExecutedGrains(replicas: 1, first, new ServiceCollection(), typeof(IndexedAsset));
        grains.Call(new("Asset", "a", "Store", [JsonElement.Parse("""{"owner":"ann","colour":null,"size":1}""")]));
        Assert.Empty(Find("Look"));

        grains = grains.UpgradeTo(first with { FormatVersion = 2 }, [], typeof(IndexedAsset));

        Assert.Equal(["a"], Find("Owner"));
        Assert.Contains("is being filled", Assert.Throws<OperationRejectedException>(() => Find("Look")).Message);
        grains.RunScheduled();
        Assert.Equal(["a"], Find("Look"));

        IEnumerable<string> Find(string index) =>
            grains
                .Service.Inspect(GrainCall.FindKeys("Asset", index, RangeQuery.All, after: null, limit: 9))
                .GetProperty("keys")
                .EnumerateArray()
                .Select(static key => $"{key}");
    }

    [Fact]
    public async Task A_query_fails_while_a_grain_is_unindexed_unless_its_caller_accepts_that()
    {
        var tester = StartUnchecked<FaultyAsset>(await StoreAsync<PlainAsset>("ann", "throw"));
        Assert.Throws<PbftOperationException>(tester.RunScheduledWork);

        var refusal = await Assert.ThrowsAsync<PbftIndexNotReadyException>(() => tester.PageAsync(Ann));
        await Assert.ThrowsAsync<PbftIndexNotReadyException>(() => tester.Asset("0").Find("ann"));
        await Assert.ThrowsAsync<PbftIndexNotReadyException>(() =>
            tester
                .EnrollSigningUser("sue@north", "auditor")
                .FindKeysAsync<IAsset>(new("Owner"), Ann, cancellationToken: Cancelled)
        );
        var accepted = await tester.PageAsync(
            ValueRange.All.AllowIncomplete().From("a").Before("b").StartingWith("an").Descending()
        );

        Assert.Contains("lacks 1 grain", refusal.Message);
        Assert.Equal(("0", 1), (Assert.Single(accepted.Keys), accepted.Unindexed));
    }

    [Fact]
    [Trait("Category", "Nightly")]
    public async Task Over_http_a_query_fails_while_a_migration_has_failed_unless_its_caller_accepts_that()
    {
        using (var first = await StartSiloAsync<PlainAsset>())
        {
            await first.Services.GetRequiredService<IPbftClient>().Asset("0").Store(new("ann"));
            await first.Services.GetRequiredService<IPbftClient>().Asset("1").Store(new("throw"));
            await first.StopAsync(Cancelled);
        }

        using var silo = await StartSiloAsync<Migrating>();
        var address = silo.Services.GetServices<IHostedService>().OfType<EndpointServer>().Single().Urls.First();
        using var http = new HttpClient { BaseAddress = new(address), Timeout = SafetyNet.Limit };
        foreach (var query in new[] { "value=ann", "value=ann&local=true" })
        {
            await HostTests.EventuallyAsync(async () => Regex.IsMatch(await GetAsync(query), "^503 .*lacks 1 grain"));
            Assert.Equal(
                """200 {"keys":["0"],"next":null,"unindexed":1}""",
                await GetAsync($"{query}&allowIncomplete=true")
            );
        }

        await silo.StopAsync(Cancelled);

        Task<IHost> StartSiloAsync<TAsset>() =>
            HostTests.StartAsync(
                typeof(TAsset),
                options => options.JournalDirectory = _files.FullName,
                add: static builder => builder.AddPbftEndpoints("http://127.0.0.1:0")
            );

        async Task<string> GetAsync(string query)
        {
            using var response = await http.GetAsync($"/v1/grains/Asset/indexes/Owner?{query}", Cancelled);
            return $"{(int)response.StatusCode} {await response.Content.ReadAsStringAsync(Cancelled)}";
        }
    }

    [Fact]
    public async Task Work_waits_for_an_unindexed_grain_whose_repair_may_query_the_index()
    {
        var tester = StartUnchecked<FaultyAsset>(await StoreAsync<PlainAsset>("ann", "throw"));
        Assert.Throws<PbftOperationException>(tester.RunScheduledWork);
        await tester.Asset("counter").CountLater("ann");
        tester.RunScheduledWork();
        Assert.NotNull(Assert.Single(new WorkStore(tester.Values).All).Hold);

        Assert.Equal("0 1", await tester.Asset("1").StoreAndFind(new("ann"), "ann"));
        tester.RunScheduledWork();

        Assert.Empty(new WorkStore(tester.Values).All);
        Assert.Equal(
            2,
            (await tester.GetStateAsync<IAsset>("counter", Cancelled))!
                .Value.GetProperty("$fields")
                .GetProperty("facts")
                .GetProperty("size")
                .GetInt32()
        );
    }

    [Fact]
    public async Task Work_that_waits_for_an_unindexed_grain_delays_no_other_work_of_its_receiver()
    {
        var tester = StartUnchecked<FaultyAsset>(await StoreAsync<PlainAsset>("ann", "throw"));
        Assert.Throws<PbftOperationException>(tester.RunScheduledWork);
        await tester.Asset("counter").CountLater("ann");
        await tester.Asset("counter").StoreLater(new("bob"));
        await tester.Asset("counter").CountLater("bob");

        tester.RunScheduledWork();

        Assert.Equal("counter", await tester.FindAsync(ValueRange.Of("bob").AllowIncomplete()));
        Assert.Equal(2, new WorkStore(tester.Values).All.Count(static work => work.Hold is not null));
        await tester.Asset("1").Store(new("ann"));
        tester.RunScheduledWork();
        Assert.Empty(new WorkStore(tester.Values).All);
    }

    [Theory]
    [InlineData(typeof(Reversed), true)]
    [InlineData(typeof(Replaced), false)]
    [InlineData(typeof(Extended), false)]
    public async Task Swapped_parts_are_refused_although_FormatVersion_1_has_not_stored_their_names(
        Type after,
        bool isRefused
    )
    {
        var old = new ReplicatedGrainTester(typeof(Route)) { FormatVersion = 1 };
        await old.Asset("0").Store(new("ann", "red"));

        Assert.All(RefusalsOf(old, after), refusal =>
            Assert.Equal(isRefused, refusal?.Contains("have another order, as Asset/0 shows") ?? false)
        );
    }

    [Theory]
    [InlineData("throw")]
    [InlineData("loop")]
    [InlineData("time")]
    public async Task An_upgrade_and_an_import_refuse_a_grain_that_cannot_be_indexed_unless_it_was_unindexed_before(
        string fault
    )
    {
        var old = await StoreAsync<PlainAsset>("ann", fault);

        Assert.All(RefusalsOf<FaultyAsset>(old), static refusal =>
            Assert.Contains("Asset/1: the index Owner cannot list it", refusal)
        );

        var damaged = StartUnchecked<FaultyAsset>(old);
        Assert.Throws<PbftOperationException>(damaged.RunScheduledWork);
        Assert.Equal([null, null], RefusalsOf<FaultyAsset>(damaged));
    }

    [Theory]
    [InlineData(typeof(Route), typeof(Reversed), true, true)]
    [InlineData(typeof(Route), typeof(Retyped), true, true)]
    [InlineData(typeof(Route), typeof(Replaced), true, false)]
    [InlineData(typeof(Nested), typeof(NestedReversed), true, true)]
    [InlineData(typeof(Unnamed), typeof(UnnamedReversed), true, false)]
    [InlineData(typeof(Unnamed), typeof(Route), false, false)]
    [InlineData(typeof(Route), typeof(Renamed), false, false)]
    [InlineData(typeof(Route), typeof(Extended), false, false)]
    [InlineData(typeof(Extended), typeof(Route), false, false)]
    public async Task The_parts_of_an_index_keep_their_meaning(
        Type before,
        Type after,
        bool isRefused,
        bool isSeenInSchema
    )
    {
        var (old, next, schema) = (
            new ReplicatedGrainTester(before),
            new ReplicatedGrainTester(after),
            Path.Combine(_files.FullName, "schema")
        );
        await old.Asset("0").Store(new("ann"));
        old.CheckSchema(schema);

        string?[] refusals = [.. RefusalsOf(old, after), Record.Exception(() => next.CheckSchema(schema))?.Message];

        Assert.Equal([isRefused, isRefused, isSeenInSchema], refusals.Select(static refusal => refusal is not null));
        Assert.All(refusals.OfType<string>(), static refusal =>
            Assert.Contains("The index Asset.Owner had the parts", refusal)
        );
    }

    private static async Task<ReplicatedGrainTester> StoreAsync<TAsset>(params string[] owners)
    {
        var tester = Start<TAsset>();
        foreach (var (number, owner) in owners.Index())
            await tester.Asset($"{number}").Store(new(owner));
        return tester;
    }

    private string?[] RefusalsOf<TAsset>(ReplicatedGrainTester old) => RefusalsOf(old, typeof(TAsset));

    /// <summary>Returns what the check of an upgrade says, and what <c>pbft cluster import</c> says; null for consent.</summary>
    private string?[] RefusalsOf(ReplicatedGrainTester old, Type next)
    {
        var export = Path.Combine(_files.FullName, "export");
        File.WriteAllText(export, old.ExportRows());
        return
        [
            Record.Exception(() => new ReplicatedGrainTester(next).Import(old.ExportRows()))?.Message,
            Record.Exception(() => ImportTests.ImportFile(export, [next]))?.Message,
        ];
    }

    public sealed class Migrating : AssetBase
    {
        [Indexed, AllowRead(GrainData.Keys)]
        public string Owner => Facts!.Owner;

        [Migration(1)]
        private void Check() => ArgumentOutOfRangeException.ThrowIfEqual(Facts!.Owner, "throw");
    }

    public sealed class Route : AssetBase
    {
        [Indexed]
        public (string Who, string? Colour) Owner => (Facts!.Owner, Facts.Colour);
    }

    public sealed class Unnamed : AssetBase
    {
        [Indexed]
        public (string, string?) Owner => (Facts!.Owner, Facts.Colour);
    }

    public sealed class UnnamedReversed : AssetBase
    {
        [Indexed]
        public (string?, string) Owner => (Facts!.Colour, Facts.Owner);
    }

    public sealed class Renamed : AssetBase
    {
        [Indexed]
        public (string Holder, string? Colour) Owner => (Facts!.Owner, Facts.Colour);
    }

    public sealed class Extended : AssetBase
    {
        [Indexed]
        public (string Who, string? Colour, int Size) Owner => (Facts!.Owner, Facts.Colour, Facts.Size);
    }

    public sealed class Reversed : AssetBase
    {
        [Indexed]
        public (string? Colour, string Who) Owner => (Facts!.Colour, Facts.Owner);
    }

    public sealed class Retyped : AssetBase
    {
        [Indexed]
        public (string Who, int Colour) Owner => (Facts!.Owner, Facts.Size);
    }

    public sealed class Replaced : AssetBase
    {
        [Indexed]
        public (string Who, string Id) Owner => (Facts!.Owner, Key);
    }

    public sealed class Nested : AssetBase
    {
        [Indexed]
        public (int Size, (string Who, string Id) Pair) Owner => (Facts!.Size, (Facts.Owner, Key));
    }

    public sealed class NestedReversed : AssetBase
    {
        [Indexed]
        public (int Size, (string Id, string Who) Pair) Owner => (Facts!.Size, (Key, Facts.Owner));
    }
}
