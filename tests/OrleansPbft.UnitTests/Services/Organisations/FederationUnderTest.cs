using System.Text;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.GrainStore;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Services.Tests.Configuration;
using OrleansPbft.Simulator.Grains;
using OrleansPbft.Tests;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Services.Tests.Organisations;

/// <summary>
/// All services of a correct replica. Member a has the domain north, and member d has rival. A key is named by its
/// holder, as in <see cref="Key"/>, and the authority of a domain has the key of that domain's name.
/// </summary>
internal sealed class FederationUnderTest
{
    /// <summary>An imported name without an @, which belongs to north.</summary>
    public const string ImportedName = "old-north";

    private static readonly GrainClasses Classes = new(
        [typeof(Wallet), typeof(Shelf), typeof(Diary)],
        new ServiceCollection().BuildServiceProvider()
    );

    private readonly Dictionary<ClientId, long> _numbers = [];
    private readonly string[] _services;
    private readonly ReplicatedState _state;
    private readonly LedgerService _ledger;

    public FederationUnderTest(int quotaMiB = 64)
    {
        Configuration = new(
            Found(
                options: new()
                {
                    Cluster = new(4),
                    LedgerMiB = 16,
                    MaxStateMiB = quotaMiB,
                },
                service: "Grains,KeyValueStore",
                isListed: true,
                hasProgram: false,
                authority: $"domain=north member=a keys={IdOf("north")} roles=teller,judge; domain=rival member=d keys={IdOf("rival")} roles=teller"
            )
        );
        var founding = Configuration.Current;
        _services = founding.AllServices.Split(',')[..^1]; // the configuration runs beside them, through its epochs
        Grains = new(Classes)
        {
            Options = founding.Options,
            Cluster = founding.Membership.ClusterId,
            RoleAuthority = founding.RoleAuthority,
            ListedClients = Configuration.Clients,
            Members = new([.. Founders], founding.Membership.Replicas) { Clients = [.. founding.MemberClients] },
        };
        Directory.Import(new(TestMembers.Key(ImportedName).ClientId, ImportedName, []), defaultDomain: "north");
        // This entry has a role that no quorum has approved for its domain.
        Directory.Import(
            new(TestMembers.Key("web@rival").ClientId, "web@rival", ["judge", "teller"])
            {
                Users = new("rival", ["judge", "teller"]),
            },
            defaultDomain: null
        );
        IReplicatedService[] application = [Grains, new KeyValueStore()];
        _ledger = new(founding.Options, _services, application, founding.RoleAuthority, Configuration.Clients)
        {
            Signer = (default, Key("a/voting")),
        };
        _state = new(founding.Options, default, [.. application, _ledger, Configuration.Clients])
        {
            QuotaMembers = founding.QuotaMembers,
        };
        Allow("north", ImportedName);
        Allow("rival", "web@rival");
    }

    public ConfigurationUnderTest Configuration { get; }

    public ReplicatedGrainService Grains { get; }

    public ClientDirectory Directory => new(Grains.Values, Grains.RoleAuthority);

    public ReplicatedState State => _state;

    public long LastEntry => _ledger.Range.Count - 1;

    public Batch LastBatch { get; private set; } = BatchEncoding.Null;

    public Instant Now { get; private set; } = new(1);

    /// <summary>Is told of the calls that are tried; null for none.</summary>
    public ICallMonitor? Monitor { get; set; }

    public static string IdOf(string key) => $"{Key(key).ClientId}";

    public static string ConsentOf(string key, string name) => $"{KeyConsent.Create(Key(key), name)}";

    public static GrainCall WalletCall(string owner, string method, string? member = null) =>
        new(
            nameof(Wallet),
            owner,
            method,
            member is null ? [] : [GrainArgument.Of(nameof(member), JsonSerializer.SerializeToElement(member))]
        );

    public static GrainCall AnswerOf(Guid request, string member, string key)
    {
        var answer = new MemberAnswer(member, OutboxStatus.Answered, "5");
        return GrainCall.Answer(request, answer, answer.InputFor(request).Sign(Key(key)));
    }

    public static ReadOnlyMemory<byte> AssertDone(OperationResult result)
    {
        Assert.True(result.Status == ExecutionStatus.Done, $"{result}");
        return result.Data;
    }

    public DeclareProgram Declaration(string member, string key) =>
        DeclareProgram.Of(
            Configuration.Current,
            Configuration.Service.RecordOf(member),
            ConfigurationChanges.Of(ClusterConfiguration.BuiltInProgram),
            Key(key)
        );

    public void AgreeOnProgram()
    {
        foreach (var member in Founders.TakeWhile(_ => !Configuration.Service.IsProgramAgreed))
            Configuration.Send(Declaration(member, $"{member}/identity"));
    }

    /// <summary>Has the authority of a name's domain name and list the key of that name.</summary>
    public void Enroll(string name, params string[] roles)
    {
        var domain = Domain.In(name)!;
        Call(domain, GrainCall.SetRoles(ConsentOf(name, name), name, roles));
        Allow(domain, name);
    }

    public void Allow(string sender, string key) =>
        AssertDone(
            Submit(
                sender,
                IClientList.ServiceName,
                new AllowClient(IdOf(key), "client", ConsentOf(key, sender.Split('/')[0])).Encode()
            )
        );

    public ReadOnlyMemory<byte> Call(string key, GrainCall call) => AssertDone(Submit(key, call));

    public Guid Collect(string owner, string member) =>
        ServiceJson.Decode<Guid>(Call(owner, WalletCall(owner, nameof(IWallet.Collect), member)).Span);

    public OperationResult Submit(string key, GrainCall call) => Submit(key, GrainCall.Service, call.Encode());

    /// <summary>Executes one operation, as a batch of its own or as a read that is not ordered.</summary>
    public OperationResult Submit(string key, string service, byte[] operation, bool isOrdered = true)
    {
        var client = Key(key).ClientId;
        if (!Configuration.Clients.Allows(client))
            return Refusal("The client is not listed.");
        if (service == IConfigurationService.ServiceName)
            return Configure(operation);
        var addressed = ServiceAddress.Add(operation, Array.IndexOf(_services, service), _services.Length);
        var (isEndorsed, reader) = (
            service == GrainCall.Service,
            new OperationContext(client, default, default, 0, 0, FormatVersions.Newest)
        );
        var results =
            isOrdered ? Execute(client, addressed, isEndorsed)
            : isEndorsed ? _state.RunAlone(addressed.Span, reader, isRead: true)
            : _state.RunBuiltIn(addressed.Span, reader, isRead: true);
        Assert.True(OperationResults.TryRead(results, out var read));
        return read.Single();
    }

    /// <summary>Advances the time, and gives all clients new sessions.</summary>
    public void Wait(TimeSpan time)
    {
        Now = Now.Plus(time);
        _numbers.Clear();
    }

    /// <summary>Has the members of a file's last epoch sign the receipt that a key gets for an entry.</summary>
    public Receipt ReceiptOf(string key, long entry, ClusterFile file)
    {
        var cluster = new ClusterInfo(file);
        var answers = new ReceiptCollector.Answers(entry);
        return cluster
            .Membership.Replicas.Select(
                (replica, index) =>
                {
                    _ledger.Signer = (cluster.Id, PairOf(replica));
                    var results = answers.Commands.Select(command =>
                        Submit(key, ILedger.ServiceName, command.Encode(), isOrdered: false)
                    );
                    return answers.Add(cluster, [.. file.Certificates], new(index), [.. results]);
                }
            )
            .OfType<Receipt>()
            .First();
    }

    public bool IsErased(long entry) =>
        EntryPart.Read(_ledger.Inspect(new ReadEntry(entry, 0).Encode())).BodyBytes == 0;

    private static OperationResult Refusal(string reason) =>
        new(ExecutionStatus.Rejected, Encoding.UTF8.GetBytes(reason));

    private OperationResult Configure(byte[] operation)
    {
        try
        {
            var command = JsonSerializer.Deserialize(operation, EpochJson.Default.ConfigurationCommand)!;
            return new(ExecutionStatus.Done, Configuration.Send(command).Encode());
        }
        catch (OperationRejectedException refusal)
        {
            return Refusal(refusal.Message);
        }
    }

    private ReadOnlyMemory<byte> Execute(ClientId client, ReadOnlyMemory<byte> operation, bool isEndorsed)
    {
        var number = _numbers[client] = _numbers.GetValueOrDefault(client) + 1;
        var session = SessionId.Create(Now.Plus(TimeSpan.FromMinutes(5)), 1);
        var draft = BatchEncoding.Encode(Now, [new(new(client, session, number), [operation], new byte[1])]);
        LastBatch = isEndorsed ? Drafts.Decide(Drafts.Try(_state, draft, new(0), Monitor)) : draft;
        var output = new EffectBuffer();
        Assert.True(_state.Execute(_state.LastExecuted.Next, LastBatch, View.Initial, new(0), output));
        if (_state.IsCheckpointDue)
            Assert.True(_state.TryCompleteCheckpoint(_state.SealCheckpoint().TryBuild(_state.Checkpoint.Rows)));
        return output.Effects[0].ReplyMessage.Results;
    }
}
