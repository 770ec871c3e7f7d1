using System.Collections.Immutable;
using System.Numerics;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;

// The frozen journals have calls of this grain. Never change it: add other grains for a later version.
namespace OrleansPbft.Frozen;

public interface ICabinet : IReplicatedGrain, IGrainWithStringKey
{
    /// <summary>Stores values of many types and a value of several rows. Subscribes, and sends a request that waits.</summary>
    Task Stock(ICabinetVisitor visitor);

    /// <summary>Reads and changes what is stored, and sends it as an event, a stream item and a call of an observer.</summary>
    Task Exhibit();

    /// <summary>Stores another value in each process, so the replicas do not agree.</summary>
    Task Differ();

    /// <summary>Sets or removes a reminder on which the replicas do not agree.</summary>
    Task SetAlarm(bool isOn);

    /// <summary>Lists the notes, sorted, with commas.</summary>
    Task<string> Notes();

    /// <summary>True if the stored values are those that <see cref="Stock"/> and one <see cref="Exhibit"/> leave.</summary>
    Task<bool> IsIntact();
}

public interface ICabinetVisitor : IGrainObserver
{
    Task OnExhibit(string title);
}

public abstract record Specimen([property: Id(0)] string Name);

[Alias("fossil")]
public sealed record Fossil(string Name, [property: Id(0)] long Years) : Specimen(Name);

public sealed record Restoration([property: Id(0)] Specimen Specimen) : IOutboxRequest<string>;

/// <summary>The values that JSON can show, so that the grain can compare them as text.</summary>
public sealed record Curios(
    (ulong, long, Int128, decimal, double, float, int?) Numbers,
    (string, char, Uri, byte[], Guid, StringSplitOptions) Texts,
    (DateTime, DateTimeOffset, DateOnly, TimeOnly, TimeSpan) Times,
    (Dictionary<int, string>, HashSet<string>, Stack<int>, ImmutableArray<bool>) Collections
)
{
    private static readonly JsonSerializerOptions WithTuples = new() { IncludeFields = true };

    public string ToJson() => JsonSerializer.Serialize(this, WithTuples);

    public static Curios Create() =>
        new(
            (ulong.MaxValue, -129, Int128.MinValue, 12.50m, 1e21, 0.1f, null),
            (
                "Łódź 中",
                '#',
                new Uri("https://example.org/a%20b"),
                new byte[] { 0, 255 },
                Guid.Parse("0c7f3a52-9d1e-4b68-a4c0-5e2f8b7d1a93"),
                StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries
            ),
            (
                new DateTime(2030, 1, 2, 3, 4, 5, 500, DateTimeKind.Utc),
                new DateTimeOffset(2030, 1, 2, 3, 4, 5, TimeSpan.FromHours(-2)),
                new DateOnly(2030, 1, 2),
                new TimeOnly(3, 4, 5),
                TimeSpan.FromHours(-27)
            ),
            (
                new Dictionary<int, string> { [2] = "two", [1] = "one" },
                new HashSet<string> { "b", "a" },
                new Stack<int>(Enumerable.Range(1, 3)),
                ImmutableArray.Create(true, false)
            )
        );
}

public sealed class CabinetState
{
    [Id(0)]
    public Curios? Curios { get; set; }

    [Id(1)]
    public Dictionary<(int Row, int Column), Specimen> Places { get; set; } = [];

    public ImmutableHashSet<string> Tags { get; set; } = [];

    public int[,]? Grid { get; set; }

    public BigInteger Value { get; set; }

    public ICabinet? Neighbour { get; set; }
}

[AllowRead(GrainData.Keys | GrainData.State | GrainData.Events | GrainData.Changes)]
public sealed class Cabinet(
    [FromKeyedServices("scrolls")] IReplicatedList<string> scrolls,
    [FromKeyedServices("notes")] IReplicatedSet<string> notes
) : ReplicatedGrain<CabinetState>, ICabinet, IRemindable
{
    private const int ScrollLength = 140_000;

    private readonly ReplicatedObserverManager<ICabinetVisitor> _visitors = new(TimeSpan.FromDays(1));
    private StreamSubscriptionHandle<Specimen>? _subscription;

    private IAsyncStream<Specimen> Exhibits => this.GetStreamProvider("any").GetStream<Specimen>("exhibits", Key);

    public async Task Stock(ICabinetVisitor visitor)
    {
        State.Curios = Curios.Create();
        State.Places[(1, 2)] = new Fossil("ammonite", 200_000_000);
        State.Tags = State.Tags.Add("aa").Add("b");
        State.Grid = new int[2, 3];
        State.Grid[1, 0] = 7;
        State.Value = BigInteger.Pow(10, 40);
        State.Neighbour = GrainFactory.GetGrain<ICabinet>("neighbour");
        scrolls.Add(new string('x', ScrollLength));
        _visitors.Subscribe(visitor, visitor);
        _subscription = await Exhibits.SubscribeAsync(OnItem);
        Outbox.Send("replica-0", new Restoration(State.Places[(1, 2)]), OnRestored, TimeSpan.FromDays(1));
    }

    public async Task Exhibit()
    {
        var specimen = State.Places[(1, 2)];
        scrolls[0] += "!";
        Publish(specimen);
        await Exhibits.OnNextAsync(specimen);
        await _visitors.Notify(visitor => visitor.OnExhibit(specimen.Name));
    }

    [Trusted]
    public Task Differ() => Note($"process {Environment.ProcessId}");

    public async Task SetAlarm(bool isOn)
    {
        if (isOn)
            await this.RegisterOrUpdateReminder("alarm", TimeSpan.Zero, TimeSpan.FromDays(1));
        else
            await this.UnregisterReminder((await this.GetReminder("alarm"))!);
    }

    public Task ReceiveReminder(string reminderName, TickStatus status) => Differ();

    public Task<string> Notes() => Task.FromResult(string.Join(", ", notes));

    public Task<bool> IsIntact() =>
        Task.FromResult(
            State.Curios!.ToJson() == Curios.Create().ToJson()
                && State.Places[(1, 2)] == new Fossil("ammonite", 200_000_000)
                && string.Join(' ', State.Tags.Order()) == "aa b"
                && State.Grid![1, 0] == 7
                && State.Value == BigInteger.Pow(10, 40)
                && State.Neighbour!.GetPrimaryKeyString() == "neighbour"
                && scrolls[0] == new string('x', ScrollLength) + "!"
                && _visitors.Count == 1
                && _subscription is not null
        );

    private Task OnItem(Specimen specimen, StreamSequenceToken? token) => Note(specimen.Name);

    private Task OnRestored(OutboxResult<string> result) => Note($"{result.Status}");

    private Task Note(string text)
    {
        notes.Add(text);
        return Task.CompletedTask;
    }
}
