using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.ReplicatedGrains;
using OrleansPbft.Security;

namespace OrleansPbft.Attacks;

/// <summary>A relay that is also the authority of its domain, and so has as many signers as it likes.</summary>
internal static class SignedCallAttacks
{
    /// <summary>If so many keys sign in turn, a replica must import a key for each call.</summary>
    private const int Keys = SignatureVerifier.MaxDefaultKeys + 1;

    private const int Depth = 28; // the payload adds 4

    private static readonly Lazy<CallSigner[]> Signers = new(static () =>
        [.. Enumerable.Range(0, Keys).Select(static _ => new CallSigner(ECDsa.Create(ECCurve.NamedCurves.nistP256)))]
    );

    private static readonly GrainCall Failing = GrainAttacks.Call<WorkloadGrain>(
        "signed",
        nameof(IWorkloadGrain.Write),
        "no number",
        0
    );

    public static OperationAttack[] All { get; } =
    [
        // A wrong signature is never cached, and costs the attacker nothing.
        Of("forged", "wrong signatures, each of a key that must be imported", static federation =>
            {
                var tokens = Array.ConvertAll(Signers.Value, signer => Forge(Sign(federation, signer, Failing)));
                return number => tokens[number % Keys];
            })
            .RejectedWith("signature of the call is wrong"),
        Of("failing", "new calls of such keys, whose failures are stored", static federation =>
            number => Sign(federation, Signers.Value[number % Keys], Failing)
        ) with
        {
            ExpectedText = "failed",
        },
        // Only a right signature gets as far as the CallDigest, which hashes each member by itself.
        Of("members", "repeats the largest token, with 19,000 nested members", static federation =>
        {
            var nested = string.Concat(Enumerable.Repeat("{\"\":", Depth)) + 0 + new string('}', Depth);
            var argument = JsonElement.Parse($"[{string.Join(',', Enumerable.Repeat(nested, 680))}]");
            var token = Sign(federation, Signers.Value[0], Failing with { Args = [argument] });
            return _ => token;
        }) with
        {
            ExpectedText = "failed",
        },
    ];

    private static OperationAttack Of(string name, string input, Func<AttackedFederation, OperationSource> prepare) =>
        new($"{GrainCall.Service}/Signed/{name}", input, async federation =>
        {
            await federation.PrepareOnceAsync(EnrollAsync);
            return prepare(federation);
        });

    private static async Task EnrollAsync(AttackedFederation federation)
    {
        const string Domain = GrainAttacks.OwnDomain;
        await using var connection = federation.Target.Connect(federation.Cluster, federation.AttackerKey);
        await using var attacker = connection.CreateClient(
            federation.AttackerKey,
            new() { RequestTimeout = TimeSpan.FromMinutes(1) }
        );
        await attacker.EnrollClientAsync(
            KeyConsent.Create(federation.AttackerKey, $"relay@{Domain}"),
            $"relay@{Domain}",
            []
        );
        foreach (var group in Signers.Value.Chunk(64))
            await Task.WhenAll(
                group.Select(signer =>
                    attacker.EnrollSigningUserAsync(
                        signer.CreateConsent($"{signer.Id}@{Domain}"),
                        $"{signer.Id}@{Domain}",
                        []
                    )
                )
            );
    }

    private static byte[] Sign(AttackedFederation federation, CallSigner signer, GrainCall call)
    {
        var expiry = DateTimeOffset.UtcNow.ToUnixTimeSeconds() + (SignedCall.MaxLifetimeSeconds / 2);
        var relay = federation.AttackerKey.ClientId;
        return Encoding.UTF8.GetBytes(
            signer.Sign(new($"{federation.Cluster.Id}", $"{relay}", $"{Guid.NewGuid()}", expiry, IsRead: false, call))
        );
    }

    private static byte[] Forge(ReadOnlySpan<byte> token) =>
        [
            .. token[..(token.LastIndexOf((byte)'.') + 1)],
            .. Base64Url.EncodeToUtf8(AdministrationAttacks.WrongSignature),
        ];
}
