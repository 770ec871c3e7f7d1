using OrleansPbft.Core;
using OrleansPbft.Cryptography;

namespace OrleansPbft.Links.Tests;

/// <summary>Requests for tests in which the content does not matter.</summary>
internal static class SmallRequests
{
    public static readonly SessionId Session = new(1);

    /// <summary>Seals a request with one operation of one byte.</summary>
    public static Request SealSmall(this ClientSealer sealer, long number) =>
        sealer.SealRequest(Session, number, [new byte[1]]);
}
