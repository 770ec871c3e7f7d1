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
    public static OperationAttack[] All { get; } =
    [
        Forged(
            "keys",
            "wrong signatures of more keys than a replica keeps imported",
            SignatureVerifier.MaxDefaultKeys + 1,
            "0"
        ),
        Forged(
            "nested",
            "wrong signatures of the largest payloads of nested arrays",
            signers: 1,
            $"[{string.Join(',', Enumerable.Repeat(new string('[', 28) + new string(']', 28), 1700))}]"
        ),
    ];

    private static OperationAttack Forged(string name, string input, int signers, string argument) =>
        new OperationAttack($"{GrainCall.Service}/Signed/{name}", input, async federation =>
        {
            await using var connection = federation.Target.Connect(federation.Cluster, federation.AttackerKey);
            await using var attacker = connection.CreateClient(
                federation.AttackerKey,
                new() { RequestTimeout = TimeSpan.FromMinutes(1) }
            );
            await attacker.SetRolesAsync(attacker.Id, $"relay@{GrainAttacks.OwnDomain}", []);
            await attacker.AllowUsersAsync(attacker.Id, new(GrainAttacks.OwnDomain, []));
            var call = GrainCall.WhoAmI with { Args = [JsonElement.Parse(argument)] };
            List<byte[]> tokens = [];
            foreach (var group in Enumerable.Range(0, signers).Chunk(64))
                tokens.AddRange(await Task.WhenAll(group.Select(_ => EnrollAndForgeAsync(attacker, call))));
            return number => tokens[number % signers];
        }).RejectedWith("signature of the call is wrong");

    /// <summary>A wrong signature costs a replica as much as a right one, but is never cached, and costs the attacker nothing.</summary>
    private static async Task<byte[]> EnrollAndForgeAsync(PbftClient attacker, GrainCall call)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var signer = new CallSigner(key);
        await attacker.EnrollUserAsync(
            signer.CreateConsent(GrainAttacks.OwnDomain),
            $"{signer.Id}@{GrainAttacks.OwnDomain}",
            []
        );
        var parts = signer
            .Sign(new($"{attacker.Cluster.Id}", $"{attacker.Id}", "id", Expiry: 0, IsRead: true, call))
            .Split('.');
        return Encoding.UTF8.GetBytes(
            $"{parts[0]}.{parts[1]}.{Base64Url.EncodeToString(AdministrationAttacks.WrongSignature)}"
        );
    }
}
