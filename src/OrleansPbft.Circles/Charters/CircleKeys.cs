namespace OrleansPbft;

/// <summary>The private keys of a party or a guest of a circle. One signs its messages, and the other opens its charters.</summary>
/// <remarks>Back the file up. With it and the charter, a party gets all of the circle's data from the cluster.</remarks>
public sealed class CircleKeys : IDisposable
{
    internal CircleKeys(KeyPair signing)
    {
        Signing = signing;
        Sealing = HpkePrivateKey.Derive(
            HKDF.DeriveKey(
                HashAlgorithmName.SHA256,
                signing.Secret.ToArray(),
                32,
                info: [.. "OrleansPbft/1 circle sealing key"u8]
            )
        );
    }

    /// <summary>The public keys, as one line of text for the drafter of a <see cref="Charter"/>.</summary>
    public string Card => $"{Signing.PublicKey}.{Sealing.PublicKey}";

    internal KeyPair Signing { get; }

    internal HpkePrivateKey Sealing { get; }

    /// <summary>Makes random keys that exist only in memory.</summary>
    public static CircleKeys Create() => new(KeyPair.Create());

    /// <inheritdoc cref="KeyFile.Load"/>
    public static CircleKeys Load(string path) => new(KeyFile.Load(path));

    /// <inheritdoc cref="KeyFile.LoadOrCreate(string)"/>
    public static CircleKeys LoadOrCreate(string path) => new(KeyFile.LoadOrCreate(path));

    /// <summary>Overwrites the private keys in memory.</summary>
    public void Dispose()
    {
        Signing.Dispose();
        Sealing.Dispose();
    }

    internal static (PublicKey Signing, PublicKey Sealing)? ParseCard(string? card) =>
        card?.Split('.') is [var first, var second]
        && PublicKey.TryParse(first, out var signing)
        && PublicKey.TryParse(second, out var sealing)
        && signing.IsValid()
        && sealing.IsValid()
        && card == $"{signing}.{sealing}"
            ? (signing, sealing)
            : null;
}
