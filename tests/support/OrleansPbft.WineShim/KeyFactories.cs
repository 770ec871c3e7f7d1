using System.Security.Cryptography;

namespace OrleansPbft.WineShim;

/// <summary>Each method replaces the <c>Create</c> method of its return type that has the same parameters.</summary>
public static class KeyFactories
{
    /// <summary>Generates a signing key, which an import may replace.</summary>
    public static ECDsa CreateECDsa() => CreateECDsa(ECCurve.NamedCurves.nistP256);

    /// <summary>Generates a signing key.</summary>
    public static ECDsa CreateECDsa(ECCurve curve) => new ManagedECDsa(P256Key.Generate(curve));

    /// <summary>Imports a signing key.</summary>
    public static ECDsa CreateECDsa(ECParameters key) => new ManagedECDsa(P256Key.Import(key));

    /// <summary>Generates a key for key agreement.</summary>
    public static ECDiffieHellman CreateECDiffieHellman(ECCurve curve) =>
        new ManagedECDiffieHellman(P256Key.Generate(curve));

    /// <summary>Imports a key for key agreement.</summary>
    public static ECDiffieHellman CreateECDiffieHellman(ECParameters key) =>
        new ManagedECDiffieHellman(P256Key.Import(key));
}
