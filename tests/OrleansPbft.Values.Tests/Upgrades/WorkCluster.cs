using System.Reflection;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.GrainStore;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Server;
using OrleansPbft.Services;
using OrleansPbft.Tests;

namespace OrleansPbft.Values.Tests.Upgrades;

/// <summary>
/// The grains of one replica. Unlike a tester, it has a list of clients, runs one poll at a time, and keeps what a silo
/// would log.
/// </summary>
internal sealed class WorkCluster : IGrainServiceObserver
{
    private const string Member = "member";

    private readonly Assembly _assembly;
    private readonly Dictionary<WorkVersion, GrainClasses> _classes = [];
    private ReplicatedGrainService _service = null!;
    private ReplicatedState _state = null!;
    private ClientRegister _clients;
    private long _sequence;

    public WorkCluster(WorkVersion first, Assembly assembly)
    {
        (_assembly, Version, _clients) = (assembly, first, Found());
        Start(new OrderedStore().State);
        Enroll();
    }

    public WorkVersion Version { get; private set; }

    /// <summary>The removals that the members have approved with the last upgrade.</summary>
    public string[] Removals { get; private set; } = [];

    /// <summary>Numbers the key that makes all calls. Each recovery and each import lists only a new key.</summary>
    public int Silo { get; private set; } = 1;

    public Instant Now { get; set; } = new(1_800_000_000_000_000);

    /// <summary>The failures of scheduled work that a silo would log.</summary>
    public List<string> Reports { get; } = [];

    private ClientId Key => new((UInt128)Silo);

    public static string NameOf(int silo) => $"silo{silo}";

    public JsonElement Call(string grain, string key, string method, params object[] arguments) =>
        Run(
            new(grain, key, method, [.. arguments.Select(static value => JsonSerializer.SerializeToElement(value))]),
            Key
        );

    /// <returns>False if no work was due.</returns>
    public bool Poll() => Run(GrainCall.Remind, Key).GetBoolean();

    public void Answer(Guid request, string text) =>
        Run(GrainCall.Answer(request, new MemberAnswer(Member, OutboxStatus.Answered, $"\"{text}\""), []), Key);

    /// <summary>Discards the failed work that has a text in its arguments. Returns false if there is none.</summary>
    public bool TryDiscard(string text) =>
        new FailedWorkStore(_service.Values).All.FirstOrDefault(failed =>
            Encoding.UTF8.GetString(FailedWork.Format.Encode(failed)).Contains(text, StringComparison.Ordinal)
        )
            is { } kept
        && Run(GrainCall.DecideWork(new WorkDecision(Member, kept.Id, Discards: true), []), Key).GetInt32() == 0;

    public bool IsHeld(string receiver, string text) =>
        new WorkStore(_service.Values).All.Any(work =>
            work is StreamItem { Hold: not null } item
            && item.Key == receiver
            && Encoding.UTF8.GetString(item.Item.Bytes).Contains(text, StringComparison.Ordinal)
        );

    public string Export() => TestReplica.Export(_service.State);

    /// <summary>Runs the members' check of an upgrade.</summary>
    public UpgradePreview Check(WorkVersion next) =>
        UpgradeCheck.Preview(ClassesOf(next), _service.State.Copy(), new() { Cluster = new(4) }, RemovalConsent.None);

    public void Upgrade(WorkVersion next, string[] removals)
    {
        (Version, Removals) = (next, removals);
        Start(_service.State.Copy());
    }

    public void Recover(bool mayLackRevocations)
    {
        var earlier = _clients.ReadAll();
        Silo++;
        _clients = Found();
        KeyInheritance.Default.Apply(_clients, earlier, mayLackRevocations);
        Start(_service.State.Copy());
        Enroll();
    }

    /// <summary>Founds a cluster of the same version from an export.</summary>
    /// <exception cref="InvalidDataException">The import is refused. Nothing has changed.</exception>
    public void Import(string file)
    {
        var classes = ClassesOf(Version);
        var clients = TestReplica
            .Export(_clients.State)
            .Replace(_service.Name, _clients.Name, StringComparison.Ordinal);
        File.WriteAllText(file, Export() + clients, new UTF8Encoding());
        var empty = new ReplicatedState(
            _state.Options,
            default,
            new MemoryStateStorage(),
            ReplicatedState.DefaultCacheBytes,
            [CreateService(), new ClientRegister([(new ClientId((UInt128)Silo + 1), NameOf(Silo + 1))])]
        );
        using var services = new ServiceCollection().AddSingleton(classes).BuildServiceProvider();
        var tables = new StateImport(empty, services, static _ => { }).Run(file).State.OpenTables();
        (Silo, Removals, _clients) = (Silo + 1, [], ClientRegister.Open(tables[2]));
        Start(tables[1].Copy());
        Enroll();
    }

    public void OnFailed(string call, Exception failure) => Reports.Add($"{call}: {TextOf(failure.Message)}");

    public void OnEnded(GrainOperationTrace operation) { }

    public void OnOutboxChanged() { }

    /// <summary>Cuts off a failure's details, which follow a control character. With that, 'dotnet test' loses the result.</summary>
    private static string TextOf(string failure) => GrainClient.SplitDetails(failure).Message;

    private ClientRegister Found() => new([(Key, NameOf(Silo))]);

    private void Enroll() => Run(GrainCall.SetRoles($"{Key}", NameOf(Silo), [WorkVersion.Role]), TestReplica.Authority);

    private GrainClasses ClassesOf(WorkVersion version) =>
        _classes.GetValueOrDefault(version)
        ?? (
            _classes[version] = new(
                [
                    _assembly.GetType($"{version.Namespace}.Sender")!,
                    _assembly.GetType($"{version.Namespace}.Receiver")!,
                ],
                new ServiceCollection().BuildServiceProvider()
            )
        );

    private ReplicatedGrainService CreateService() =>
        new(ClassesOf(Version), observer: this)
        {
            Options = new() { Cluster = new(4) },
            RoleAuthority = [TestReplica.Authority],
            Members = new([Member], []),
            ListedClients = _clients,
            Removals = new(Removals),
        };

    private void Start(StateTable grains)
    {
        _service = CreateService();
        _state = new(new() { Cluster = new(4) }, default, _service);
        Assert.True(_service.Restore(grains));
    }

    private JsonElement Run(GrainCall call, ClientId client)
    {
        var context = new OperationContext(client, Now, new(++_sequence), 0, (ulong)_sequence, FormatVersions.Newest);
        var result = new TestOutcome(
            GrainStack.Run(() => _state.RunAlone(call.Encode(), context, isRead: false))
        ).Read();
        Assert.True(result.Status == ExecutionStatus.Done, $"{call.Call} has failed: {TextOf($"{result}")}");
        return result.Data.IsEmpty ? default : JsonElement.Parse(result.Data.Span);
    }
}
