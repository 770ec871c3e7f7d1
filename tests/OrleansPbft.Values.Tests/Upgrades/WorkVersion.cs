using System.Collections.Immutable;

namespace OrleansPbft.Values.Tests.Upgrades;

/// <summary>The kinds of scheduled work. The kinds from <see cref="OneWay"/> on store the name of a method.</summary>
internal enum WorkKind
{
    Reminder,
    ImplicitItem,
    OneWay,
    AuthorizedOneWay,
    ExplicitItem,
    Answer,
}

/// <summary>
/// One version of an application in which senders cause work for receivers. A receiver logs each piece of work that it
/// gets. All versions store the same members, so that any later version can follow this one.
/// </summary>
internal sealed record WorkVersion(int Seed, int Number)
{
    public const string Role = "payer";

    /// <summary>The receiver for which a broken migration fails, and which other receivers may call.</summary>
    public const string Fragile = "a";

    public const string Header = $"""
        using System; using System.Threading.Tasks;
        using Microsoft.AspNetCore.Authorization;
        using Orleans; using Orleans.Concurrency; using Orleans.Runtime; using Orleans.Streams;
        using OrleansPbft;

        public sealed record Order(string Text) : IOutboxRequest<string>;

        """;

    private const int Count = 7;

    /// <summary>The receiver's methods for work, in the order of their introduction. New work uses the last of its kind.</summary>
    public ImmutableList<(WorkKind Kind, string Name)> Methods { get; init; } =
    [
        .. Enum.GetValues<WorkKind>()
            .Where(static kind => kind >= WorkKind.OneWay)
            .Select(static kind => (kind, $"{kind}0")),
    ];

    /// <summary>The namespace of the streams that receivers subscribe to implicitly.</summary>
    public string Inbox { get; init; } = "inbox0";

    /// <summary>The <see cref="IndexedAttribute.Version"/> of the index that receivers query; 0 for no index.</summary>
    public int Index { get; init; }

    public int Migrations { get; init; }

    /// <summary>True if the last migration, which is new, throws for <see cref="Fragile"/>.</summary>
    public bool IsBroken { get; init; }

    public string Namespace => $"Seed{Seed}.V{Number}";

    public string Source =>
        $$"""
            namespace {{Namespace}}
            {
                public interface ISender : IReplicatedGrain, IGrainWithStringKey
                {
                    Task OneWay(string key, string text);
                    Task AuthorizedOneWay(string key, string text);
                    Task ImplicitItem(string key, string text);
                    Task ExplicitItem(string key, string text);
                }

                [AllowRead(GrainData.Events, Roles = "{{Role}}")]
                public sealed class Sender : ReplicatedGrain, ISender
                {
                    public Task OneWay(string key, string text) => Get(key).{{MethodOf(WorkKind.OneWay)}}(text);
                    public Task AuthorizedOneWay(string key, string text) => Get(key).{{MethodOf(
                WorkKind.AuthorizedOneWay
            )}}(text);
                    public Task ImplicitItem(string key, string text) => Stream("{{Inbox}}", key).OnNextAsync(text);
                    public Task ExplicitItem(string key, string text) => Stream("news", "all").OnNextAsync(text);
                    private IReceiver Get(string key) => GrainFactory.GetGrain<IReceiver>(key);
                    private IAsyncStream<string> Stream(string name, string key) => this.GetStreamProvider("any").GetStream<string>(name, key);
                }

                public interface IReceiver : IReplicatedGrain, IGrainWithStringKey
                {
                    Task Visit();
                    Task Subscribe();
                    Task Remind(string text, int hours);
                    Task<Guid> Ask(string text);
                    {{string.Concat(Methods.Select(Declare))}}
                }

                [ImplicitStreamSubscription("{{Inbox}}"), AllowRead(GrainData.Keys | GrainData.State)]
                public sealed class Receiver : ReplicatedGrain, IReceiver, IRemindable, IAsyncObserver<string>
                {
                    private string _log = "";
                    {{(Index > 0 ? $"[Indexed(Version = {Index})]" : "")}} public int Length => Key.Length;
                    {{string.Concat(Enumerable.Range(1, Migrations).Select(Migration))}}
                    {{string.Concat(Methods.Select(Implement))}}

                    public Task Visit() => Task.CompletedTask;
                    public Task Subscribe() => this.GetStreamProvider("any").GetStream<string>("news", "all").SubscribeAsync({{MethodOf(
                WorkKind.ExplicitItem
            )}}, OnMissed);
                    public Task Remind(string text, int hours) => this.RegisterOrUpdateReminder(text, TimeSpan.FromHours(hours), System.Threading.Timeout.InfiniteTimeSpan);
                    public Task<Guid> Ask(string text) => Task.FromResult(Outbox.Send(Outbox.Members[0], new Order(text), {{MethodOf(
                WorkKind.Answer
            )}}));
                    public Task ReceiveReminder(string name, TickStatus status) => Take(name, "Reminder");
                    public Task OnNextAsync(string item, StreamSequenceToken token) => Take(item, "ImplicitItem");
                    public Task OnErrorAsync(Exception failure) => Take("error", "ImplicitItem");
                    private Task OnMissed(Exception failure) => Take("error", "ExplicitItem");

                    private async Task Take(string text, string how)
                    {
                        _log += "(" + text + " " + how + ")";
                        {{(
                Index > 0
                    ? "if (text.EndsWith(\".query\", StringComparison.Ordinal)) FindKeys<IReceiver>(new(\"Length\"), ValueRange.Of(1));"
                    : ""
            )}}
                        if (text.EndsWith(".call", StringComparison.Ordinal) && Key != "{{Fragile}}")
                            await GrainFactory.GetGrain<IReceiver>("{{Fragile}}").Visit();
                    }
                }
            }

            """;

    /// <summary>The last version has every method of the earlier ones, and no broken migration.</summary>
    public static WorkVersion[] Generate(int seed)
    {
        var random = new Random(seed);
        List<WorkVersion> versions = [new(seed, 0)];
        var all = versions[0].Methods;
        for (var number = 1; number < Count; number++)
        {
            var (old, isLast) = (versions[^1], number == Count - 1);
            var methods = isLast || random.OneIn(2) ? all : old.Methods;
            foreach (var (kind, _) in versions[0].Methods.Where(_ => !isLast && random.OneIn(4)))
            {
                all = all.Add((kind, $"{kind}{number}"));
                methods = methods.RemoveAll(method => method.Kind == kind).Add(all[^1]);
            }

            var migrates = random.OneIn(2);
            versions.Add(
                new(seed, number)
                {
                    Methods = methods,
                    Inbox = random.OneIn(3) ? $"inbox{number}" : old.Inbox,
                    Index = old.Index + random.Next(2),
                    Migrations = old.Migrations + (migrates ? 1 : 0),
                    IsBroken = migrates && !isLast && random.OneIn(2),
                }
            );
        }

        return [.. versions];
    }

    /// <summary>The method that new work of a kind will call.</summary>
    public string MethodOf(WorkKind kind) => Methods.FindLast(method => method.Kind == kind).Name ?? "";

    /// <param name="name">Empty for work that stores no method's name.</param>
    public bool Has(string name) => name is "" || Methods.Exists(method => method.Name == name);

    public override string ToString() =>
        $"version {Number}: {string.Join(' ', Methods.Select(static method => method.Name))}, {Inbox}, index {Index}, migration {Migrations}{(IsBroken ? " (broken)" : "")}";

    private static string Declare((WorkKind Kind, string Name) method) =>
        method.Kind is WorkKind.OneWay or WorkKind.AuthorizedOneWay
            ? $"[OneWay] Task {method.Name}(string text); "
            : "";

    private static string Implement((WorkKind Kind, string Name) method) =>
        method.Kind switch
        {
            WorkKind.OneWay => $"public Task {method.Name}(string text) => Take(text, \"OneWay\"); ",
            WorkKind.AuthorizedOneWay =>
                $"[Authorize(Roles = \"{Role}\")] public Task {method.Name}(string text) => Take(text, \"AuthorizedOneWay \" + CallerName); ",
            WorkKind.ExplicitItem =>
                $"private Task {method.Name}(string item, StreamSequenceToken token) => Take(item, \"ExplicitItem\"); ",
            _ => $"private Task {method.Name}(OutboxResult<string> result) => Take(result.Answer, \"Answer\"); ",
        };

    private string Migration(int number) =>
        $"[Migration({number})] private void Migrate{number}() {{ if ({(IsBroken && number == Migrations ? $"Key == \"{Fragile}\"" : "false")}) throw new InvalidOperationException(); }} ";
}
