using System.Security.Cryptography;
using System.Text.Json;
using static OrleansPbft.Interfaces.Work;

namespace OrleansPbft.Interfaces;

/// <summary>Sealed values: sealing, calling with one, and opening.</summary>
internal static class SecretWork
{
    /// <summary>Sealed, a text of this length just fits into a result.</summary>
    private const int Large = 90_000;

    /// <summary>Sealed, a text of this length just fits into a signed call.</summary>
    private const int LargeSigned = 65_000;

    public static IEnumerable<Work> List(Rig rig) =>
        [
            .. ListFor(rig, length: 100, readers: 2),
            .. ListFor(rig, length: 100, readers: Rig.Readers.Length),
            .. ListFor(rig, Large, readers: 2),
            .. ListPlain(rig, length: 100),
            .. ListPlain(rig, Large),
            new("sealing of 100 B for 2, by a key without a name", 1)
            {
                Data = rig.SealingKeys,
                Net = () => rig.Client.SealAsync(NewText(100), VaultOf(rig.Client, "0"), Rig.Readers[..2]),
            },
        ];

    private static IEnumerable<Work> ListFor(Rig rig, int length, int readers)
    {
        const int Count = 5;
        var (domains, key, signed) = (Rig.Readers[..readers], $"{length}-{readers}", Math.Min(length, LargeSigned));
        var (list, text, vault) = (string.Join(',', domains), NewText(length), VaultOf(rig.Member, key));
        Sealed<string> value = null!;
        var data = new Lazy<Task>(async () =>
        {
            await rig.SealingKeys.Value;
            await vault.StoreSealed(value = await rig.Member.SealAsync(text, vault, domains));
            await File.WriteAllTextAsync(Path.Combine(rig.Folder, $"{key}.json"), JsonSerializer.Serialize(value));
        });
        yield return new($"sealing of {length:N0} B for {readers}", Count)
        {
            Data = data,
            Net = Each(() => rig.Member.SealAsync(text, vault, domains)),
            TypeScript = () => rig.Node.RunAsync($"seal {Count} 1 {length} {list}"),
        };
        yield return new($"opening of {length:N0} B sealed for {readers}", Count)
        {
            Data = data,
            Net = Each(async () => Expect(text, value.Open(rig.SealingKey))),
            TypeScript = () => rig.Node.RunAsync($"open {Count} 1 {key}.json"),
        };
        yield return new($"call with {length:N0} B sealed for {readers}", Count)
        {
            Data = data,
            Net = Each(() => StoreAsync(rig.Member, length)),
            Console = () =>
                rig.MemberConsole.RepeatAsync(Count, _ =>
                    $"call Vault 0 StoreSealed {NewText(length)} --seal-for {list}"
                ),
        };
        yield return new($"signed call with {signed:N0} B sealed for {readers}", Count)
        {
            Data = data,
            Net = Each(() => StoreAsync(rig.User, signed)),
            TypeScript = () => rig.Node.RunAsync($"storeSealed {Count} 1 {signed} {list}"),
        };
        yield return new($"read of {length:N0} B sealed for {readers}, opened", Count)
        {
            Data = data,
            Net = Each(async () => Expect(text, (await vault.GetSealed())!.Open(rig.SealingKey))),
            Http = Each(async () => Expect(text, Open(await rig.PostAsync("Vault/GetSealed", $"key={key}", new { })))),
            Console = () =>
                rig.MemberConsole.RepeatAsync(Count, _ =>
                    $"call Vault {key} GetSealed --open-with {Rig.SealingKeyFile}"
                ),
        };
        yield return new($"signed read of {length:N0} B sealed for {readers}, opened", Count)
        {
            Data = data,
            Net = Each(async () => Expect(text, (await VaultOf(rig.User, key).GetSealed())!.Open(rig.SealingKey))),
            TypeScript = () => rig.Node.RunAsync($"readSealed {Count} 1 {key}"),
        };

        static Func<Task> Each(Func<Task> work) => () => RepeatAsync(Count, 1, _ => work());

        string Open(JsonElement response) =>
            response.GetProperty("answer").Deserialize<Sealed<string>>()!.Open(rig.SealingKey);

        async Task StoreAsync(IPbftClient client, int characters)
        {
            var target = VaultOf(client, "0");
            await target.StoreSealed(await client.SealAsync(NewText(characters), target, domains));
        }
    }

    /// <summary>The same calls without sealing, for comparison.</summary>
    private static IEnumerable<Work> ListPlain(Rig rig, int length)
    {
        var signed = Math.Min(length, LargeSigned);
        yield return new($"call with {length:N0} B, not sealed", 1)
        {
            Net = () => VaultOf(rig.Member, "plain").Store(NewText(length)),
            Http = () => rig.PostAsync("Vault/Store", "key=plain", new { text = NewText(length) }),
            Console = () => rig.MemberConsole.RepeatAsync(1, _ => $"call Vault plain Store {NewText(length)}"),
        };
        yield return new($"signed call with {signed:N0} B, not sealed", 1)
        {
            Net = () => VaultOf(rig.User, "plain").Store(NewText(signed)),
            TypeScript = () => rig.Node.RunAsync($"store 1 1 {signed}"),
        };
    }

    private static IVault VaultOf(IPbftClient client, string key) => client.GetGrain<IVault>(key);

    /// <summary>All of it differs from the stored text, so that the replicas can exchange no smaller difference.</summary>
    private static string NewText(int length) => Convert.ToHexString(RandomNumberGenerator.GetBytes(length / 2));
}
