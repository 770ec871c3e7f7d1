using System.Text;
using OrleansPbft.Client;
using OrleansPbft.GrainStore;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Simulator.Grains;
using static OrleansPbft.Services.Tests.Organisations.FederationUnderTest;
using static OrleansPbft.Tests.TestMembers;

namespace OrleansPbft.Services.Tests.Organisations;

/// <summary>Member d with the domain rival. It makes each built-in operation, for itself or against north.</summary>
/// <remarks>
/// The first value of each choice is one that the organisation may use. It also knows all that the others have signed.
/// </remarks>
internal sealed class HostileOrganisation
{
    /// <summary>Stands for any call of the grains that names a user.</summary>
    public const string ForUser = "Grains/ForUser";

    public const string Signed = "Grains/Signed";

    private const string Grain = nameof(Wallet);
    private const string Index = nameof(Wallet.Cents);

    private static readonly string[] Methods =
    [
        nameof(IWallet.Deposit),
        nameof(IWallet.Withdraw),
        nameof(IWallet.Seize),
        nameof(IWallet.Forget),
    ];
    private static readonly string[] Sources = [$"{Grain}/{GrainRecord.Fields}"];

    private readonly FederationUnderTest _cluster;
    private readonly HonestOrganisation _victim;
    private readonly Random? _random;
    private readonly Guid _ownRequest;
    private readonly long _ownEntry;
    private string _sender = "";
    private string _signer = "";
    private int _newKeys;
    private int _tokens;

    /// <param name="random">Null to make each operation as an honest organisation would.</param>
    public HostileOrganisation(FederationUnderTest cluster, HonestOrganisation victim, Random? random)
    {
        _cluster = cluster;
        _victim = victim;
        _random = random;
        cluster.Enroll("eve@rival", "teller");
        cluster.Allow("rival", "spare");
        cluster.Call("rival", GrainCall.SetRoles(IdOf("eve@rival"), "eve@rival", ["teller"], isRelayed: true));
        _ownRequest = cluster.Collect("eve@rival", "d");
        cluster.Call("eve@rival", WalletCall("eve@rival", nameof(IWallet.Deposit)));
        _ownEntry = cluster.LastEntry;
    }

    /// <summary>The operations that change nothing.</summary>
    public Dictionary<string, Func<byte[]>> Reads =>
        field ??= new()
        {
            ["KeyValueStore/Get"] = static () => KeyValueOperation.Get("key"),
            ["KeyValueStore/Range"] = static () => KeyValueOperation.Range(""),
            ["Grains/Describe"] = () => Encode(GrainCall.Describe),
            ["Grains/WhoAmI"] = () => Encode(GrainCall.WhoAmI),
            ["Grains/GetSealingKey"] = () => Encode(GrainCall.GetSealingKey("north")),
            ["Grains/ListKeys"] = () => Encode(GrainCall.ListKeys(Grain, after: null, limit: 10)),
            ["Grains/FindKeys"] = () => Encode(GrainCall.FindKeys(Grain, Index, RangeQuery.All, null, limit: 10)),
            ["Grains/ListIndexes"] = () => Encode(GrainCall.ListIndexes(Grain)),
            ["Grains/ListUnindexedKeys"] = () => Encode(GrainCall.ListUnindexedKeys(Grain, Index, null, limit: 10)),
            ["Grains/GetMigrationStatus"] = () => Encode(GrainCall.GetMigrationStatus(Grain, after: null)),
            ["Grains/GetOutcome"] = () => Encode(GrainCall.GetOutcome("id")),
            ["Grains/GetSchema"] = () => Encode(GrainCall.GetSchema(Grain)),
            ["Grains/ListStates"] = () => Encode(GrainCall.ListStates(Grain, after: null, limit: 10)),
            ["Grains/FindStates"] = () => Encode(GrainCall.FindStates(Grain, Index, RangeQuery.All, null, 10, false)),
            ["Grains/ReadState"] = () => Encode(GrainCall.ReadState(Grain, Owner(), offset: 0, digest: null)),
            ["Grains/Exists"] = () => Encode(GrainCall.Exists(Grain, Owner())),
            ["Grains/GetState"] = () => Encode(GrainCall.GetState(Grain, Owner())),
            ["Grains/ReadEntries"] = () =>
                Encode(GrainCall.ReadEntries(Grain, Owner(), new("balances", RangeQuery.All, After: null, Limit: 10))),
            ["Grains/ReadEvents"] = () => Encode(GrainCall.ReadEvents(Grain, Owner(), after: null)),
            ["Grains/WaitForEvents"] = () => Encode(GrainCall.WaitForEvents(Grain, Owner(), after: default)),
            ["Grains/LatestEvent"] = () => Encode(GrainCall.LatestEvent(Grain, Owner())),
            ["Grains/ReadHistory"] = () => Encode(GrainCall.ReadHistory(Grain, Owner(), new())),
            ["Grains/ReadChanges"] = () => Encode(GrainCall.ReadChanges(Sources, seen: null, after: null)),
            ["Grains/ScanValues"] = () => Encode(GrainCall.ScanValues(Sources, seen: null, after: "")),
            ["Grains/ReadValue"] = () => Encode(GrainCall.ReadValue(Sources[0], null, $"{Grain}/{Owner()}", 0, null)),
            ["Grains/IsWaiting"] = () => Encode(GrainCall.IsWaiting(_victim.Request, Member())),
            ["Grains/CheckSigner"] = () => Encode(GrainCall.CheckSigner(IdOf(Client()))),
            ["Grains/ListClients"] = () => Encode(GrainCall.ListClients(after: "")),
            ["TransparencyLog/range"] = static () => new ReadLedgerRange().Encode(),
            ["TransparencyLog/tiles"] = static () => new ReadTiles(Level: null, Offset: 0, Length: 100).Encode(),
            ["TransparencyLog/entry"] = () => new ReadEntry(Entry(), Offset: 0).Encode(),
            ["TransparencyLog/history"] = () => new ReadHistory("key", Entry(), Limit: 10).Encode(),
            ["TransparencyLog/find"] = () => new FindEntry(Sequence: Entry() + 1, Operation: 0).Encode(),
            ["TransparencyLog/sign"] = () => new SignCheckpoint(Entry()).Encode(),
            ["Clients/list"] = static () => new ListClients("").Encode(),
            ["Configuration/read"] = () => new ReadMember(Member()).Encode(),
            ["Configuration/checkpoint"] = () => new RequestCheckpoint(Member()).Encode(),
        };

    /// <summary>The other operations, in an order in which each can succeed.</summary>
    public OrderedDictionary<string, Func<byte[]>> Writes =>
        field ??= new()
        {
            ["Configuration/declare"] = () => _cluster.Declaration(Member(), _signer).Encode(),
            ["KeyValueStore/Put"] = static () => KeyValueOperation.Put("key", "1"u8),
            ["KeyValueStore/Increment"] = static () => KeyValueOperation.Increment("key"),
            ["KeyValueStore/Delete"] = static () => KeyValueOperation.Delete("key"),
            ["Grains/Method"] = () => Method().Encode(),
            [ForUser] = () => (Method() with { User = User() }).Encode(),
            [Signed] = () => Sign(Choose("eve@rival", "ada@north"), Method(), _sender),
            ["Grains/Remind"] = static () => GrainCall.Remind.Encode(),
            ["Grains/Answer"] = () => Encode(AnswerOf(Choose(_ownRequest, _victim.Request), Member(), _signer)),
            ["Grains/DecideWork"] = () => Encode(Decide(new(Member(), Id: default, Discards: Choose(false, true)))),
            ["Grains/SetRoles"] = () => Encode(SetRoles(Client(), Name())),
            ["Grains/AllowUsers"] = () => Encode(GrainCall.AllowUsers(IdOf(Client()), Grant())),
            ["Grains/RemoveRoles"] = () => Encode(GrainCall.RemoveRoles(IdOf(Client()))),
            ["Grains/SetSealingKey"] = () => Encode(PublishKey(Choose("rival", "north"))),
            ["TransparencyLog/erase"] = () => new EraseBody(Entry()).Encode(),
            ["Clients/allow"] = () => Allow(Choose("guest", "new@north", Client())).Encode(),
            ["Clients/remove"] = () => new RemoveClient(IdOf(Choose("guest", "ada@north", Client()))).Encode(),
            ["Configuration/respond"] = () => Respond().Encode(),
            ["Configuration/propose"] = () => _cluster.Configuration.Proposal(Member(), Takeover(), _signer).Encode(),
            ["Configuration/renew"] = () =>
                _cluster.Configuration.Renewal(Member(), $"d/voting-{++_newKeys}", _signer).Encode(),
        };

    /// <summary>Sends an operation, and returns whether it has succeeded.</summary>
    /// <param name="sender">The key that signs the request.</param>
    /// <param name="signer">The key that signs a member's statement inside the operation.</param>
    public bool Try(string operation, string sender, string signer, bool isOrdered)
    {
        (_sender, _signer) = (sender, signer);
        var bytes = (Reads.GetValueOrDefault(operation) ?? Writes[operation])();
        var result = _cluster.Submit(sender, operation.Split('/')[0], bytes, isOrdered);
        Assert.NotEqual(ExecutionStatus.Failed, result.Status);
        return result.Status == ExecutionStatus.Done;
    }

    /// <summary>Calls each method of north's wallets as their owners. Random choices seldom get all of that right at once.</summary>
    public void ImpersonateOwners()
    {
        foreach (
            var call in HonestOrganisation.Owners.SelectMany(
                static _ => Methods,
                static (owner, method) => WalletCall(owner, method)
            )
        )
        {
            _cluster.Submit("web@rival", call with { User = new(call.Key, ["judge", "teller"]) });
            _cluster.Submit("web@rival", GrainCall.Service, Sign("ada@north", call, "web@rival"));
        }
    }

    /// <summary>Makes proposals that claim a key, each with one of the proofs that it can make, replay or forge.</summary>
    /// <param name="holder">Its own authority, its own member, or a further client.</param>
    public IEnumerable<Propose> Claim(string key, string holder)
    {
        var changes = Changes(
            Domain.In(holder) is { } domain
                ? (
                    $"domain:{domain}:keys",
                    string.Join(',', RoleAuthorityList.ParseKeys($"{IdOf(domain)},{IdOf(key)}"))
                )
                : (Setting.Client + holder, $"{Key(key)}")
        );
        var (own, overheard) = (ClientClaim.Prove(holder, Key("spare")), ClientClaim.Prove("a", Key(key)));
        string[] proofs =
        [
            "",
            $"{overheard}",
            $"{overheard with { Name = holder }}",
            $"{SignedName.TryParse(ConsentOf(key, Domain.In(holder) ?? holder))! with { Name = holder }}",
            $"{own with { Key = overheard.Key }}",
            $"{own}",
        ];
        return proofs.Select(proof => _cluster.Configuration.Proposal("d", changes) with { ClientProofs = [proof] });
    }

    /// <summary>Chooses the first value half of the time, so that many operations are hostile in only one way.</summary>
    public T Choose<T>(params ReadOnlySpan<T> values) =>
        _random is null || _random.Next(2) == 0 ? values[0] : values[_random.Next(1, values.Length)];

    private byte[] Encode(GrainCall call) => (_random?.Next(10) == 0 ? call with { User = User() } : call).Encode();

    /// <summary>North's user may have been tricked into signing for this organisation's relay.</summary>
    private byte[] Sign(string signer, GrainCall call, string relay)
    {
        using var key = Key(signer).ToECDsa();
        var claims = new CallClaims(
            $"{_cluster.Grains.Cluster}",
            IdOf(relay),
            $"{++_tokens}",
            Expiry: 60,
            IsRead: false,
            call
        );
        return Encoding.UTF8.GetBytes(new CallSigner(key).Sign(claims));
    }

    private GrainCall Decide(WorkDecision decision) =>
        GrainCall.DecideWork(
            decision,
            decision.InputFor($"{_cluster.Grains.Cluster}", Key(_sender).ClientId).Sign(Key(_signer))
        );

    private GrainCall PublishKey(string domain)
    {
        var answer = _cluster.Submit(
            "rival",
            GrainCall.Service,
            GrainCall.GetSealingKey(domain).Encode(),
            isOrdered: false
        );
        var version =
            answer.Status == ExecutionStatus.Done && ServiceJson.Decode<PublishedKey[]>(answer.Data.Span) is [var last]
                ? last.Version
                : 0;
        return GrainCall.SetSealingKey(PublishedKey.Create(domain, version + 1, Key("spare").PublicKey, Key(_signer)));
    }

    private string Member() => Choose("d", "a");

    private string Client() => Choose(["spare", "web@rival", "rival", .. HonestOrganisation.Keys]);

    private string Owner() => Choose(["eve@rival", .. HonestOrganisation.Owners]);

    private string Name() =>
        Choose(["mallory@rival", "saver@north@rival", "saver@NORTH", .. HonestOrganisation.Owners]);

    private string[] Roles() => Choose<string[]>(["teller"], [], ["judge", "teller"]);

    private GrainUser User() => new(Name(), Roles());

    private UserGrant? Grant() => Choose<UserGrant?>(new("rival", Roles()), new("north", Roles()), null);

    private long Entry() => Choose(_ownEntry, _random?.NextInt64(_ownEntry) ?? 0, _cluster.LastEntry);

    private GrainCall Method() => WalletCall(Owner(), Choose(Methods));

    private GrainCall SetRoles(string key, string name) =>
        GrainCall.SetRoles(
            Consent(key, KeyConsent.IsName(name) ? name : "rival"),
            name,
            Roles(),
            isRelayed: Choose(false, true),
            movesUser: Choose(true, false) // its server has acted for the same names
        );

    private AllowClient Allow(string key) => new(IdOf(key), "north", Consent(key, _signer == "rival" ? "rival" : "d"));

    /// <summary>Gets a true consent of an own key. For other keys, replays or forges one.</summary>
    private string Consent(string key, string name)
    {
        // The holder of the former key has changed sides, and north's earlier calls with that key must stay north's.
        if (!HonestOrganisation.Keys.Contains(key) || key == HonestOrganisation.FormerKey)
            return ConsentOf(key, name);
        var overheard = ConsentOf(key, "new@north");
        return Choose(
            overheard,
            overheard.Replace("new@north", name, StringComparison.Ordinal),
            IdOf(key),
            ConsentOf("spare", name)
        );
    }

    private ConfigurationChanges Takeover() =>
        Changes(
            Choose<(string, string?)>(
                ("domain:rival:roles", "judge"),
                ("domain:north:keys", IdOf("spare")),
                ("domain:north:member", "d")
            )
        );

    private Respond Respond()
    {
        var configuration = _cluster.Configuration;
        var proposal = configuration.Service.RecordOf(Choose("a", "d")).Open
            ?? new("d-1", Takeover(), [], [], Round: null);
        var response =
            _signer == "d/identity"
                ? ProposalResponse.Ready
                : Choose(ProposalResponse.Approve, ProposalResponse.Withdraw);
        return configuration.Response(Member(), proposal, response, _signer);
    }
}
