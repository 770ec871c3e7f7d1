using System.Text;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Services;
using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

/// <summary>An owner's projection has exactly what that owner may read, and sees no key of anybody else.</summary>
[Trait("Category", "Long")]
public sealed class OwnedProjectionTests : IAsyncDisposable
{
    private static readonly string[] Sources = ["Lease/$fields", "Lease/terms/", "Lease/$history"];
    private static readonly string[] Parties = ["ann@alpha", "@alpha", "bob@beta", "@beta", "@gamma"];

    private readonly Hosts _rig = new();

    public OwnedProjectionTests() => Tester.SignInAs("ann@alpha");

    public static TheoryData<string> Providers => ProjectionTests.Providers;

    private static CancellationToken Cancelled => TestContext.Current.CancellationToken;

    private ReplicatedGrainTester Tester => _rig.Tester;

    private string[] Rows =>
        _rig.Query<string[]>(static database =>
            [
                .. database
                    .Leases.AsEnumerable()
                    .Select(static row => row.GrainKey)
                    .Concat(database.Terms.AsEnumerable().Select(static row => $"{row.GrainKey} {row.Name}"))
                    .Concat(
                        database
                            .Entries.AsEnumerable()
                            .Select(static row =>
                                $"{row.GrainKey} #{row.Number}{(row.IsComplete ? "" : " after a gap")}"
                            )
                    )
                    .Order(StringComparer.Ordinal),
            ]
        );

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Theory]
    [MemberData(nameof(Providers))]
    public async Task A_grain_moves_between_the_tables_of_its_owners(string provider)
    {
        await LeaseOf("a").Change(["@alpha"], "rent");
        await LeaseOf("a").Change(["@alpha"], Hosts.Unmappable);
        await LeaseOf("b").Change(["@beta"], "deposit");
        await LeaseOf("c").Change(["@beta"], "secret");
        var projection = await StartAsync(provider);
        Assert.Equal(1, await Hosts.WaitAsync(projection));
        Assert.Equal(["a", "a #1", "a #2", "a rent"], Rows);

        await LeaseOf("a").Change(["@beta"], "later");
        await LeaseOf("b").Change(["ann@alpha"], "pets");
        await LeaseOf("c").Close(erases: false);
        await LeaseOf("c").Change(["@alpha"], "fresh");
        Assert.Equal(0, await Hosts.WaitAsync(projection));

        Assert.Equal(["b", "b #1", "b #2", "b deposit", "b pets", "c", "c #3 after a gap", "c fresh"], Rows);
        Assert.Equal(
            ["b known", "b known", "c unknown", "c known"],
            _rig.Query(static database =>
                database
                    .Versions.OrderBy(row => row.GrainKey)
                    .ThenBy(row => row.Ordinal)
                    .Select(row => row.GrainKey + " " + row.Status)
                    .ToArray()
            )
        );
    }

    [Fact]
    public async Task The_tables_follow_the_rights_of_their_key_and_a_restart_fills_nothing()
    {
        await LeaseOf("a").Change(["@alpha"], term: null);
        await LeaseOf("b").Change(["@beta"], term: null);
        var projection = await StartAsync("SQLite");
        await Hosts.WaitAsync(projection);

        Tester.SignInAs("ann@alpha", "auditor");
        await Hosts.WaitAsync(projection);
        Assert.Equal(["a", "a #1", "b", "b #1"], Rows);

        Tester.SignInAs("bob@beta");
        await Hosts.WaitAsync(projection);
        Assert.Equal(["b", "b #1"], Rows);

        var generation = _rig.Query(static database => database.Positions.Single().Generation);
        await _rig.StopAllAsync();
        await Hosts.WaitAsync(await _rig.StartHostAsync(Hosts.Map));
        Assert.Equal(generation, _rig.Query(static database => database.Positions.Single().Generation));
    }

    [Fact]
    public async Task Pages_of_a_scan_end_only_at_own_keys_and_miss_no_row()
    {
        string[] own = ["a", "m/1", "z\U0001F600", "z\uFFFD"];
        foreach (var key in own.Concat(["b-foreign", "n-foreign", "zz-foreign"]))
            await LeaseOf(key)
                .Grow(
                    [key.Contains("foreign", StringComparison.Ordinal) ? "@beta" : Parties[key.Length % 2]],
                    count: 40,
                    length: 2000
                );
        var copy = new Copy(Tester, "ann@alpha");

        await copy.PollAsync();

        Assert.Equal(own.Length * 40, copy.Rows.Count(static row => row.Location.Collection == "terms"));
        Assert.InRange(copy.Cursors.Count, own.Length, 100);
        Assert.DoesNotContain("foreign", string.Concat(copy.Cursors.Concat(copy.Seen)), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_stranger_gets_no_value_by_naming_its_key()
    {
        await LeaseOf("b").Change(["@beta"], "deposit");
        var reader = new ChangeReader(Tester, Sources)
        {
            Owners = await new ChangeReader(Tester, Sources).GetOwnersAsync(Cancelled),
        };

        Assert.Null((await reader.ReadValueAsync(Sources[0], ValueLocation.Parse("Lease/b"), Cancelled)).Value.Bytes);
        Assert.Empty((await reader.ScanAsync("", Cancelled, new("Lease", "b"))).Changes);
    }

    [Fact]
    public async Task A_new_owner_does_not_learn_the_key_of_an_entry_that_was_erased_before()
    {
        var copy = new Copy(Tester, "ann@alpha");
        await copy.PollAsync();
        await LeaseOf("b").Change(["@beta"], "term-secret.");
        await LeaseOf("b").Drop("term-secret.", erases: true);
        await LeaseOf("b").Change(["@alpha"], "term-rent.");

        await copy.PollAsync();

        Assert.Equal(1, copy.Fills);
        Assert.Contains("b term-rent.", copy.Describe(), StringComparison.Ordinal);
        Assert.DoesNotContain("secret", string.Concat(copy.Locations), StringComparison.Ordinal);
    }

    [Fact]
    public async Task After_an_import_the_new_getter_or_the_key_decides()
    {
        await LeaseOf("@alpha").Change(["@beta"], term: null);
        await LeaseOf("x").Change(["@beta", "@alpha"], term: null);
        await LeaseOf("y").Change(["@alpha"], term: null);

        foreach (var (version, expected) in new[] { (typeof(FirstPartyLease), "y"), (typeof(KeyedLease), "@alpha") })
        {
            var next = new ReplicatedGrainTester(version);
            next.Import(Tester.Export());
            next.RunScheduledWork();
            var copy = new Copy(next, "ann@alpha");
            await copy.PollAsync();
            Assert.Equal([expected], copy.Rows.Select(static row => row.Location.Grain.Key).Distinct());
        }
    }

    [Theory]
    [InlineData(typeof(FirstPartyLease), true)]
    [InlineData(typeof(KeyedLease), true)]
    [InlineData(typeof(Lease), false)]
    public void An_upgrade_makes_owners_fill_again_if_it_changes_the_getter(Type next, bool fills)
    {
        var (grains, ann) = (new ExecutedGrains(typeof(Lease)), new ClientId(7));
        grains.Call(GrainCall.SetRoles($"{ann}", "ann@alpha", []));
        grains.Call(
            ExecutedGrains.CallOf<ILease>(nameof(ILease.Change), Parties.Reverse().ToArray(), "rent") with
            {
                Grain = "Lease",
            }
        );
        var position = Read(after: null).Position;

        grains = grains.UpgradeTo([], next);
        grains.RunScheduled();

        Assert.Equal(fills, Read(position).IsExpired);

        ChangePage Read(EventPosition? after) =>
            ServiceJson
                .Decode<FeedAnswer<ChangePage>>(
                    grains.Call(GrainCall.ReadChanges(Sources, seen: null, after).AsOwner(), ann).Data.Span
                )
                .Content!;
    }

    /// <summary>The first calls run under the format of 1.0.0, so the index must find their owners, and the former ones.</summary>
    [Fact]
    public async Task Random_calls_leave_each_owner_with_what_it_may_read()
    {
        var (handovers, fills, formerOnly, gaps) = (0, 0, 0, 0);
        for (var seed = 0; seed < 6; seed++)
        {
            Random random = new(seed);
            var tester = new ReplicatedGrainTester(typeof(Lease)) { FormatVersion = 2 };
            Copy[] copies = [new(tester, "ann@alpha"), new(tester, "bob@beta"), new(tester, "cy@gamma")];
            Dictionary<string, Model> models = [];
            for (var step = 0; step < 110; step++)
            {
                if (step == 25)
                {
                    await Assert.ThrowsAsync<UnauthorizedAccessException>(copies[0].PollAsync);
                    tester.FormatVersion = 3;
                }

                var key = $"k{random.Next(3 + (step / 12))}";
                var model = models[key] = models.GetValueOrDefault(key) ?? new();
                await model.StepAsync(tester, key, random, $"term-{step}.");
                if (step == 27)
                    tester.RunScheduledWork();
                if (step < 27 || random.Next(3) > 0)
                    continue;

                var copy = copies[random.Next(copies.Length)];
                await copy.PollAsync();
                List<string> expected = [];
                var locations = string.Concat(copy.Locations.Concat(copy.Cursors));
                var seen = locations + string.Concat(copy.Seen);
                copy.Seen.Clear(); // rights only grow, so a value that was allowed once needs no second check
                foreach (var (name, grain) in models)
                {
                    var owns = grain.Owners.Intersect(copy.Names).Any();
                    if (!grain.Readable.TryGetValue(copy, out var numbers))
                        numbers = grain.Readable[copy] = await ReadNumbersAsync(tester, name);
                    expected.AddRange([
                        .. numbers.Select(number => $"{name} #{number}"),
                        .. owns ? grain.Terms.Select(term => $"{name} {term}").Append(name) : [],
                    ]);
                    formerOnly += !owns && numbers is not [] ? 1 : 0;
                    gaps += numbers is [var first, .., var last] && last - first >= numbers.Length ? 1 : 0;

                    if (!grain.EverOwners.Overlaps(copy.Names))
                        Assert.DoesNotContain(name, copy.Keys);
                    Assert.All(grain.OwnersOfTerm.Where(term => !term.Value.Overlaps(copy.Names)), term =>
                        Assert.DoesNotContain(term.Key, seen, StringComparison.Ordinal)
                    );
                    Assert.All(grain.HoldersOfTerm.Where(term => !term.Value.Overlaps(copy.Names)), term =>
                        Assert.DoesNotContain(term.Key, locations, StringComparison.Ordinal)
                    );
                }

                Assert.Equal(
                    (seed, step, string.Join(", ", expected.Order(StringComparer.Ordinal))),
                    (seed, step, copy.Describe())
                );
            }

            (handovers, fills) = (
                handovers + copies.Sum(static copy => copy.Handovers),
                fills + copies.Sum(static copy => copy.Fills - 1)
            );
        }

        Assert.True(
            handovers > 100 && fills > 5 && formerOnly > 20 && gaps > 0,
            $"{handovers} {fills} {formerOnly} {gaps}"
        );
    }

    /// <summary>The history's own reader is the oracle for the entries that the signed-in client may see.</summary>
    private static async Task<long[]> ReadNumbersAsync(ReplicatedGrainTester tester, string key)
    {
        List<long> numbers = [];
        try
        {
            long? after = null;
            do
            {
                var page = await tester.GetHistoryAsync<ILease>(
                    key,
                    new() { OldestFirst = true, After = after },
                    Cancelled
                );
                numbers.AddRange(page.Entries.Select(static entry => entry.Number));
                after = page.Next;
            } while (after is not null);
        }
        catch (UnauthorizedAccessException)
        {
            return [];
        }

        return [.. numbers];
    }

    private ILease LeaseOf(string key) => Tester.GetGrain<ILease>(key);

    private async Task<Projection<Leasebook>> StartAsync(string provider)
    {
        await _rig.UseAsync(provider);
        return await _rig.StartHostAsync(Hosts.Map);
    }

    /// <summary>What one key's grain has, and who has been able to read it.</summary>
    private sealed class Model
    {
        private HashSet<string> _ownersOfGrain = [];

        public string[] Owners { get; private set; } = [];

        public List<string> Terms { get; } = [];

        public HashSet<string> EverOwners { get; } = [];

        public Dictionary<string, HashSet<string>> OwnersOfTerm { get; } = [];

        /// <summary>The owners while a term existed. Later ones may find it only in the history.</summary>
        public Dictionary<string, HashSet<string>> HoldersOfTerm { get; } = [];

        /// <summary>The oracle's answers since the last step.</summary>
        public Dictionary<Copy, long[]> Readable { get; } = [];

        public async Task StepAsync(ReplicatedGrainTester tester, string key, Random random, string term)
        {
            Readable.Clear();
            var lease = tester.GetGrain<ILease>(key);
            var next = Owners is [] || random.Next(3) == 0 ? random.GetItems(Parties, 1 + random.Next(2)) : Owners;
            var choice = Owners is [] ? 9 : random.Next(12);
            if (choice < 3)
            {
                await (
                    choice == 0
                        ? tester.GetGrain<ILease>("agent").Renew(key, next, term)
                        : lease.Close(erases: random.Next(4) == 0)
                );
                (Owners, _ownersOfGrain) = ([], []);
                Terms.Clear();
                if (choice > 0)
                    return;
            }
            else if (choice == 3 && Terms is [var oldest, ..])
            {
                await lease.Drop(oldest, erases: random.Next(4) == 0);
                Terms.RemoveAt(0);
                return;
            }
            else
            {
                await lease.Change(next, term);
            }

            Owners = next;
            Terms.Add(term);
            (OwnersOfTerm[term], HoldersOfTerm[term]) = (_ownersOfGrain, []);
            Terms.ForEach(present => HoldersOfTerm[present].UnionWith(next));
            _ownersOfGrain.UnionWith(next);
            EverOwners.UnionWith(next);
        }
    }

    /// <summary>A projection into memory, which polls only when it is told to, and remembers every key that it was sent.</summary>
    private sealed class Copy(ReplicatedGrainTester tester, string name)
    {
        private EventPosition? _position;

        public string[] Names { get; } = [name, name[name.IndexOf('@', StringComparison.Ordinal)..]];

        public List<GrainChange> Rows { get; } = [];

        public HashSet<string> Keys { get; } = [];

        public List<string> Seen { get; } = [];

        public HashSet<string> Locations { get; } = [];

        public List<string> Cursors { get; } = [];

        public int Handovers { get; private set; }

        public int Fills { get; private set; }

        public string Describe() =>
            string.Join(
                ", ",
                Rows.Select(static row =>
                        row.Location.Grain.Key
                        + row.Location.Collection switch
                        {
                            null => "",
                            ValueLocation.History => $" #{HistoryStore.NumberIn(row.Location.Text)}",
                            _ =>
                                $" {row.Location.Text[row.Location.Text.IndexOf("term-", StringComparison.Ordinal)..(row.Location.Text.LastIndexOf('.') + 1)]}",
                        }
                    )
                    .Order(StringComparer.Ordinal)
            );

        public async Task PollAsync()
        {
            tester.SignInAs(name);
            var reader = new ChangeReader(tester, Sources)
            {
                Owners = await new ChangeReader(tester, Sources).GetOwnersAsync(Cancelled),
            };
            var latest = await reader.GetLatestAsync(Cancelled);
            while (_position != latest)
            {
                if (_position is { } after && await reader.ReadAsync(after, Cancelled) is var (changes, position))
                {
                    changes.ForEach(Apply);
                    _position = position;
                    continue;
                }

                (Fills, _position) = (Fills + 1, latest);
                Rows.Clear();
                for (var next = ""; next is not null; )
                {
                    Cursors.Add(next);
                    (var values, next) = await reader.ScanAsync(next, Cancelled);
                    values.ForEach(Apply);
                }
            }
        }

        private void Apply(GrainChange change)
        {
            var location = change.Location;
            Keys.Add(location.Grain.Key);
            Locations.Add(location.Text);
            Seen.Add(location.Text + Encoding.UTF8.GetString(change.Value.Bytes ?? []));
            Handovers += change.IsHandover && change.Source == Sources[0] ? 1 : 0;
            Rows.RemoveAll(row =>
                row.Source == change.Source
                && row.Location.Grain == location.Grain
                && (
                    change.IsHandover
                    || row.Location == location
                    || (location.IsClearing && row.Location.CollectionId == location.CollectionId)
                )
            );
            if (change.Value.Bytes is not null)
                Rows.Add(change);
        }
    }

    private sealed class Hosts() : ProjectionHosts<Leasebook>(typeof(Lease))
    {
        public const string Unmappable = "unmappable";

        public static void Map(ProjectionBuilder projection) =>
            projection
                .From<ILease>()
                .MapFields(static (string _, LeaseFields _) => new LeaseRow())
                .MapCollection("terms", static (string _, KeyValuePair<string, string> term) =>
                    new TermRow
                    {
                        Name = term.Key == Unmappable ? throw new FormatException("No such term.") : term.Key,
                    }
                )
                .MapHistory(static (_, _) => new[] { new LeaseEntryRow() })
                .MapVersions<PartiesRow>("parties");
    }

    internal sealed record LeaseFields(string[] Parties);

    internal sealed class Leasebook(DbContextOptions<Leasebook> options) : DbContext(options)
    {
        public DbSet<LeaseRow> Leases => Set<LeaseRow>();

        public DbSet<TermRow> Terms => Set<TermRow>();

        public DbSet<LeaseEntryRow> Entries => Set<LeaseEntryRow>();

        public DbSet<PartiesRow> Versions => Set<PartiesRow>();

        public DbSet<ProjectionPosition> Positions => Set<ProjectionPosition>();
    }

    internal sealed class LeaseRow : ProjectedRow;

    internal sealed class TermRow : ProjectedRow
    {
        public required string Name { get; init; }
    }

    internal sealed class LeaseEntryRow : HistoryRow;

    internal sealed class PartiesRow : VersionRow;
}

public interface ILease : IReplicatedGrain, IGrainWithStringKey
{
    Task Change(string[] parties, string? term);

    Task Grow(string[] parties, int count, int length);

    Task Drop(string term, bool erases);

    Task Close(bool erases);

    /// <summary>Deletes another grain and makes it again, in one transaction.</summary>
    Task Renew(string key, string[] parties, string term);
}

public abstract class LeaseBase(IReplicatedDictionary<string, string> terms) : ReplicatedGrain, ILease
{
    public const GrainData Data = GrainData.Changes | GrainData.History | GrainData.State;

    protected string[] Parties { get; private set; } = [];

    public Task Change(string[] parties, string? term)
    {
        Parties = parties;
        if (term is not null)
            terms[term] = "";
        return Task.CompletedTask;
    }

    public Task Grow(string[] parties, int count, int length)
    {
        for (var number = 0; number < count; number++)
            terms[$"term-{number}."] = new('x', length);
        return Change(parties, term: null);
    }

    public Task Drop(string term, bool erases)
    {
        terms.Remove(term);
        if (erases)
            EraseHistory();
        return Task.CompletedTask;
    }

    public Task Close(bool erases)
    {
        DeleteGrain();
        if (erases)
            EraseHistory();
        return Task.CompletedTask;
    }

    public async Task Renew(string key, string[] parties, string term)
    {
        await GrainFactory.GetGrain<ILease>(key).Close(erases: false);
        await GrainFactory.GetGrain<ILease>(key).Change(parties, term);
    }
}

[KeepHistory, AllowRead(Data, OwnerOnly = true), AllowRead(Data, Roles = "auditor")]
public sealed class Lease([FromKeyedServices("terms")] IReplicatedDictionary<string, string> terms) : LeaseBase(terms)
{
    protected override IEnumerable<string> Owners => Parties;
}

[KeepHistory, AllowRead(Data, OwnerOnly = true)]
public sealed class FirstPartyLease([FromKeyedServices("terms")] IReplicatedDictionary<string, string> terms)
    : LeaseBase(terms)
{
    protected override IEnumerable<string> Owners => Parties.Take(1);
}

[KeepHistory, AllowRead(Data, OwnerOnly = true)]
public sealed class KeyedLease([FromKeyedServices("terms")] IReplicatedDictionary<string, string> terms)
    : LeaseBase(terms);
