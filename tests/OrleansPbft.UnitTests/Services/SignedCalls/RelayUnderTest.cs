using System.Buffers.Text;
using System.Numerics;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.GrainStore;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Services.Tests.Organisations;
using OrleansPbft.Simulator.Grains;
using OrleansPbft.Tests;
using static OrleansPbft.Services.Tests.Organisations.FederationUnderTest;

namespace OrleansPbft.Services.Tests.SignedCalls;

/// <summary>A user of north, and that domain's two web servers. The user's server does whatever a test wants.</summary>
internal sealed class RelayUnderTest : TimeProvider, ICallRelay, IDisposable
{
    public const string Zoe = "zoe@north";
    public const string Web = "web@north";
    public const string OtherWeb = "other@north";

    /// <param name="quotaMiB">Another quota gives another cluster id with the same keys and names, as after a recovery.</param>
    public RelayUnderTest(int quotaMiB = 64)
    {
        Cluster = new(quotaMiB);
        File = Cluster.Configuration.File;
        Behaviour = token => Prove(token);
        User = new(Key, new(File), this, this);
        Cluster.Enroll(Web, "judge");
        Cluster.Enroll(OtherWeb, "judge");
        Cluster.Call("north", GrainCall.SetRoles($"{User.CreateConsent(Zoe)}", Zoe, ["teller"], isRelayed: true));
    }

    public static GrainCall Deposit => WalletCall(Zoe, nameof(IWallet.Deposit));

    public ECDsa Key { get; } =
        ECDsa.Create(
            new ECParameters { Curve = ECCurve.NamedCurves.nistP256, D = [.. Enumerable.Repeat((byte)1, 32)] }
        );

    public FederationUnderTest Cluster { get; }

    /// <summary>Guards the <see cref="Cluster"/> for a real relay, which collects receipts on another thread.</summary>
    public Lock Gate { get; } = new();

    /// <summary>Its last epoch signs the receipts.</summary>
    public ClusterFile File { get; set; }

    public SigningClient User { get; }

    public IWallet Wallet => User.GetGrain<IWallet>(Zoe);

    /// <summary>Answers a token with the text of a receipt.</summary>
    public Func<string, string> Behaviour { get; set; }

    public string LastToken { get; private set; } = "";

    public long Cents =>
        Cluster.Grains.Inspect(GrainCall.GetState(nameof(Wallet), Zoe)) is { ValueKind: JsonValueKind.Object } state
            ? state.GetProperty(GrainRecord.Fields).GetProperty("cents").GetInt64()
            : 0;

    /// <summary>Replaces text in the header and the payload, and keeps the signature.</summary>
    public static string Edit(string token, string text, string replacement)
    {
        var parts = token.Split('.');
        foreach (ref var part in parts.AsSpan(0, 2))
        {
            var json = Encoding.UTF8.GetString(Base64Url.DecodeFromChars(part));
            part = Base64Url.EncodeToString(
                Encoding.UTF8.GetBytes(json.Replace(text, replacement, StringComparison.Ordinal))
            );
        }

        Assert.NotEqual(token, string.Join('.', parts));
        return string.Join('.', parts);
    }

    /// <summary>Makes the token's other valid signature, which needs no key.</summary>
    public static string NegateS(string token)
    {
        var parts = token.Split('.');
        var signature = Base64Url.DecodeFromChars(parts[2]);
        var order = Convert.FromHexString("ffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551");
        var s = (ToNumber(order) - ToNumber(signature[32..])).ToByteArray(isUnsigned: true, isBigEndian: true);
        return $"{parts[0]}.{parts[1]}.{Base64Url.EncodeToString([.. signature[..32], .. new byte[32 - s.Length], .. s])}";

        static BigInteger ToNumber(byte[] bytes) => new(bytes, isUnsigned: true, isBigEndian: true);
    }

    public string Sign(GrainCall call, string? id = null, bool isRead = false, long seconds = 60, ECDsa? key = null) =>
        new CallSigner(key ?? Key).Sign(
            new(
                $"{Cluster.Grains.Cluster}",
                IdOf(Web),
                id ?? $"{Guid.NewGuid():N}",
                GetUtcNow().ToUnixTimeSeconds() + seconds,
                isRead,
                call
            )
        );

    /// <summary>Signs an edited token again, without a JOSE library.</summary>
    public string Resign(string token, DSASignatureFormat format = DSASignatureFormat.IeeeP1363FixedFieldConcatenation)
    {
        var input = token[..token.LastIndexOf('.')];
        return $"{input}.{Base64Url.EncodeToString(Key.SignData(Encoding.UTF8.GetBytes(input), HashAlgorithmName.SHA256, format))}";
    }

    public OperationResult Submit(string token, string server = Web) =>
        Cluster.Submit(server, GrainCall.Service, Encoding.UTF8.GetBytes(token));

    public Receipt ReceiptOf(string token, string server = Web) =>
        Cluster.ReceiptOf(server, Submit(token, server).LedgerIndex!.Value, File);

    public string Prove(string token, string server = Web) => $"{ReceiptOf(token, server)}";

    /// <summary>Asserts that a token gets no outcome, and changes nothing.</summary>
    public void AssertRefused(string reason, string token, string server = Web)
    {
        var before = Cluster.Grains.State.Root;
        var result = Submit(token, server);
        Assert.Equal(ExecutionStatus.Rejected, result.Status);
        Assert.Contains(reason, $"{result}", StringComparison.Ordinal);
        Assert.Equal(before, Cluster.Grains.State.Root);
    }

    public override DateTimeOffset GetUtcNow() => Cluster.Now.ToDateTimeOffset();

    /// <summary>The delays between the attempts of a call take no time.</summary>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        base.CreateTimer(callback, state, TimeSpan.Zero, period);

    public Task<ClientId> GetIdAsync(CancellationToken cancellationToken) =>
        Task.FromResult(TestMembers.Key(Web).ClientId);

    public Task<string> SendAsync(string token, long knownEpoch, CancellationToken cancellationToken) =>
        Task.FromResult(Behaviour(LastToken = token));

    public void Dispose() => Key.Dispose();
}
