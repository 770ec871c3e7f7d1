using System.Numerics;

namespace OrleansPbft.Security;

/// <summary>Checks that a public key is a point of its curve, y² = x³ - 3x + b modulo p (NIST SP 800-186, 3.2.1).</summary>
/// <remarks>
/// Every received key passes this check before it is imported. The operating systems' libraries check too, but each
/// throws a different exception, and replicas on all systems must reach the same verdict. These curves have the
/// cofactor 1, so the equation is a full validation. Public keys are not secret, so the arithmetic need not take
/// constant time.
/// </remarks>
internal sealed class NistCurve
{
    private readonly BigInteger _prime;
    private readonly BigInteger _b;
    private readonly byte[] _keyInfoPrefix;
    private readonly int _coordinateBytes;

    private NistCurve(BigInteger prime, string b, string keyInfoPrefix)
    {
        _prime = prime;
        _b = ReadNumber(Convert.FromHexString(b));
        _keyInfoPrefix = Convert.FromHexString(keyInfoPrefix);
        _coordinateBytes = prime.GetByteCount(isUnsigned: true);
    }

    public static NistCurve P256 { get; } =
        new(
            prime: TwoTo(256) - TwoTo(224) + TwoTo(192) + TwoTo(96) - 1,
            b: "5ac635d8aa3a93e7b3ebbd55769886bc651d06b0cc53b0f63bce3c3e27d2604b",
            keyInfoPrefix: "3059301306072a8648ce3d020106082a8648ce3d03010703420004"
        );

    public static NistCurve P384 { get; } =
        new(
            prime: TwoTo(384) - TwoTo(128) - TwoTo(96) + TwoTo(32) - 1,
            b: "b3312fa7e23ee7e4988e056be3f82d19181d9c6efe8141120314088f5013875ac656398d8a2ed19d2a85c8edd3ec2aef",
            keyInfoPrefix: "3076301006072a8648ce3d020106052b8104002203620004"
        );

    public static NistCurve P521 { get; } =
        new(
            prime: TwoTo(521) - 1,
            b: "0051953eb9618e1c9a1f929a21a0b68540eea2da725b99b315f3b8b489918ef109"
                + "e156193951ec7e937b1652c0bd3bb1bf073573df883d2c34f1ef451fd46b503f00",
            keyInfoPrefix: "30819b301006072a8648ce3d020106052b810400230381860004"
        );

    /// <summary>Returns whether X ‖ Y, both big-endian and as long as the prime, is a point of this curve.</summary>
    public bool Contains(ReadOnlySpan<byte> point)
    {
        if (point.Length != 2 * _coordinateBytes)
            return false;
        var x = ReadNumber(point[.._coordinateBytes]);
        var y = ReadNumber(point[_coordinateBytes..]);
        // A coordinate that is not below the prime would be a second encoding of the same key.
        return x < _prime && y < _prime && (((x * x * x) - (3 * x) + _b - (y * y)) % _prime).IsZero;
    }

    /// <summary>Returns whether a SubjectPublicKeyInfo names this curve, and ends with an uncompressed point of it (RFC 5480).</summary>
    public bool ContainsKey(ReadOnlySpan<byte> keyInfo) =>
        keyInfo.StartsWith(_keyInfoPrefix) && Contains(keyInfo[_keyInfoPrefix.Length..]);

    /// <summary>Returns the SubjectPublicKeyInfo of a point X ‖ Y of this curve.</summary>
    public byte[] KeyInfoOf(ReadOnlySpan<byte> point) => [.. _keyInfoPrefix, .. point];

    private static BigInteger TwoTo(int exponent) => BigInteger.One << exponent;

    private static BigInteger ReadNumber(ReadOnlySpan<byte> bytes) => new(bytes, isUnsigned: true, isBigEndian: true);
}
