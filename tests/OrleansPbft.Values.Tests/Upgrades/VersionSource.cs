namespace OrleansPbft.Values.Tests.Upgrades;

/// <summary>Writes a version in C#. Each version has its own namespace, so that one assembly can hold them all.</summary>
internal sealed class VersionSource(AppVersion version)
{
    public const string Header = """
        using System; using System.Collections.Generic; using System.Linq;
        using System.Threading; using System.Threading.Tasks;
        using Microsoft.Extensions.DependencyInjection;
        using Orleans; using Orleans.Concurrency; using Orleans.Runtime;
        using OrleansPbft; using OrleansPbft.Values.Tests.Upgrades;

        [assembly: TrustedAssembly("OrleansPbft.Values.Tests")]

        """;

    private IEnumerable<Store> RetiredStores =>
        version
            .Retired.Select(static member => member.Store)
            .Where(static store => store.IsInjected)
            .Except(version.Stores);

    private string BaseClass =>
        Has(StoreKind.Journal) ? "ReplicatedJournaledGrain<stateData, journalData>"
        : Has(StoreKind.InheritedState) ? "ReplicatedGrain<stateData>"
        : "ReplicatedGrain";

    private string Parameters =>
        string.Join(", ", version.Stores.Where(static store => store.IsInjected).Select(Inject));

    private string Rules =>
        version.HistoryDays is { } days
            ? $"[KeepHistory(Days = {days}), AllowRead(GrainData.Keys | GrainData.State | GrainData.Events | GrainData.History)]"
            : "[AllowRead(GrainData.Keys | GrainData.State)]";

    private string OnActivate =>
        version.Activation is var (member, value)
            ? $"public override async Task OnActivateAsync(CancellationToken token) => {Access(member)} = {value};"
            : "";

    public override string ToString() =>
        $$"""
            namespace {{version.Namespace}}
            {
                {{Each(version.Stores.Except([Store.Fields]), store => ClassOf(store, version.MembersOf(store)))}}
                {{Each(version.Migrations.Where(static migration => migration.ReadsStore), OldClassOf)}}

                public sealed class Card
                {
                    public string Key { get; set; }
                    {{Each(version.Assignable, static member => $"public long M{member.Id} {{ get; set; }}")}}
                }

                public interface IAccount : IReplicatedGrain, IGeneratedGrain
                {
                    [ReadOnly] Task<Card> GetCard();
                    Task PutCard(Card card);
                }

                {{Rules}}
                {{Retirements(Store.Fields, version.Members)}}
                {{Each(RetiredStores, static store => $"[RetiredState(\"{store.Name}\")]")}}
                public sealed class Account({{Parameters}}) : {{BaseClass}}, IAccount
                {
                    {{Each(version.MembersOf(Store.Fields), Declare)}}
                    {{Each(version.Indexes, Declare)}}
                    {{OnActivate}}
                    {{Each(version.Migrations, Declare)}}

                    public async Task<Dictionary<int, long[]>> Read() => new()
                    {
                        {{Each(version.Members, member => $"[{member.Id}] = {Read(member)},")}}
                    };

                    public Task Write(int member, long value)
                    {
                        {{Each(version.Writable, Write)}}
                        return Task.CompletedTask;
                    }

                    public Task<Card> GetCard() => Task.FromResult(new Card
                    {
                        {{Each(version.Assignable, member => $"M{member.Id} = {Access(member.Id)},")}}
                    });

                    public Task PutCard(Card card)
                    {
                        {{Each(version.Assignable, member => $"{Access(member.Id)} = card.M{member.Id};")}}
                        return Task.CompletedTask;
                    }

                    public Task Visit() => Task.CompletedTask;

                    public Task Delete() { DeleteGrain(); return Task.CompletedTask; }
                }
            }

            """;

    private static string Each<T>(IEnumerable<T> items, Func<T, string> write) => string.Join(' ', items.Select(write));

    private static string Inject(Store store) =>
        store.Kind switch
        {
            StoreKind.State => $"[PersistentState(\"{store.Name}\")] IPersistentState<{store.Name}Data> {store.Name}",
            StoreKind.List => $"[FromKeyedServices(\"{store.Name}\")] IReplicatedList<{store.Name}Data> {store.Name}",
            _ => $"[FromKeyedServices(\"{store.Name}\")] IReplicatedDictionary<int, {store.Name}Data> {store.Name}",
        };

    private static string Declare(Member member) =>
        (member.HasId ? $"[Id({member.Id})] " : "")
        + (member.Store == Store.Fields ? $"private long {member.Name}" : $"public long {member.Name} {{ get; set; }}")
        + $" = {member.Default};";

    private static string KeyOf(Member member) => member.HasId ? $"{member.Id}" : $"\"{member.Name}\"";

    private static string Append(Store store, string members) =>
        store.Kind switch
        {
            StoreKind.Journal => $"RaiseEvent(new journalData {{ {members} }});",
            StoreKind.List => $"{store.Name}.Add(new() {{ {members} }});",
            _ => $"{store.Name}.Add({store.Name}.Count, new() {{ {members} }});",
        };

    private static string ParameterOf(Migration migration)
    {
        var (from, to) = migration.Moves[0];
        var name = from.Store.Name;
        return from.Store.Kind switch
        {
            _ when from.Id == to => "",
            StoreKind.Fields => $"[FromField({KeyOf(from)})] long old",
            StoreKind.List => $"[FromState(\"{name}\")] List<{name}Data> page",
            StoreKind.Dictionary => $"[FromState(\"{name}\")] List<KeyValuePair<int, {name}Data>> page",
            _ when migration.ReadsStore => $"[FromState(\"{name}\")] {name}Data old",
            _ => $"[FromField({KeyOf(from)}, State = \"{name}\")] long old",
        };
    }

    private bool Has(StoreKind kind) => version.Stores.Any(store => store.Kind == kind);

    private string Declare(GrainIndex index) =>
        $"[Indexed] public long {index.Name} => {index.Factor} * {Access(index.Member)};";

    private string Declare(Migration migration)
    {
        var (source, target) = (migration.Source, version.Find(migration.Moves[0].To)!.Store);
        var body = migration.IsPaged
            ? $"foreach (var old in page) {Append(target, Each(migration.Moves, move => $"{version.Find(move.To)!.Name} = {Convert(move)},"))}"
            : Each(migration.Moves, move => $"{Access(move.To)} = {Convert(move)};");
        var fails =
            !migration.IsBroken ? "false"
            : migration.IsPaged ? $"{target.Name}.Count == 2"
            : "Key == \"a\"";
        return $$"""

                    [Migration({{migration.Number}}{{(migration.IsPaged ? ", PageSize = 1" : "")}})]
                    private void Migrate{{migration.Number}}({{ParameterOf(migration)}})
                    {
                        {{body}}
                        if ({{fails}}) throw new InvalidOperationException("The migration is broken.");
                    }
            """;

        string Convert((Member From, int To) move) =>
            $"{migration.Number} + 2 * "
            + (
                move.From.Id == move.To ? Access(move.To)
                : !migration.ReadsStore ? "old"
                : source.Kind == StoreKind.Dictionary ? $"old.Value.{move.From.Name}"
                : $"old.{move.From.Name}"
            );
    }

    private string OldClassOf(Migration migration) =>
        ClassOf(migration.Source, migration.Moves.ConvertAll(static move => move.From));

    private string ClassOf(Store store, IReadOnlyList<Member> members)
    {
        var apply =
            $"public void Apply(journalData raised) {{ {Each(members, static member => $"{member.Name}++;")} }}";
        var body = $"{Each(members, Declare)} {(store.Kind == StoreKind.JournalState ? apply : "")}";
        return $"{Retirements(store, members)} public sealed class {store.Name}Data {{ {body} }}\n   ";
    }

    private string Retirements(Store store, IEnumerable<Member> declared) =>
        Each(version.Retired.Where(member => member.Store == store).Except(declared), static member =>
            $"[Retired({KeyOf(member)})]"
        );

    private string Access(int id) =>
        version.Find(id)! switch
        {
            { Store.Kind: StoreKind.Fields } member => member.Name,
            { Store.Kind: StoreKind.State } member => $"{member.Store.Name}.State.{member.Name}",
            var member => $"State.{member.Name}",
        };

    private string Read(Member member) =>
        member.Store.Kind switch
        {
            StoreKind.Journal => $"(await RetrieveConfirmedEvents(0, Version)).Select(e => e.{member.Name}).ToArray()",
            StoreKind.List => $"{member.Store.Name}.Select(e => e.{member.Name}).ToArray()",
            StoreKind.Dictionary => $"{member.Store.Name}.Select(e => e.Value.{member.Name}).ToArray()",
            _ => $"[{Access(member.Id)}]",
        };

    private string Write(Member member) =>
        $"if (member == {member.Id}) "
        + (
            member.Store.IsCollection ? Append(member.Store, $"{member.Name} = value") : $"{Access(member.Id)} = value;"
        );
}
