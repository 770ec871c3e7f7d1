using OrleansPbft.Core;
using OrleansPbft.Security;

namespace OrleansPbft.Server.Tests.Transport;

/// <summary>Requests for tests in which the content does not matter.</summary>
internal static class SmallRequests
{
    public static readonly SessionId Session = new(1);

    /// <summary>Authenticates a request with one operation of one byte.</summary>
    public static Request SignSmall(this ClientSigner signer, long number) =>
        signer.SignRequest(Session, number, [new byte[1]]);
}
