namespace OrleansPbft.Core;

/// <summary>Identifies a request, however often it arrives: it is executed at most once.</summary>
/// <remarks>
/// The client is part of the id. So a stranger cannot block somebody's request by naming the same session.
/// </remarks>
/// <param name="Number">Its number in the session, 1 or more.</param>
internal readonly record struct RequestId(ClientId Client, SessionId Session, long Number)
{
    public override string ToString() => $"{Client.ToString()[..8]}/{Session}/{Number}";
}
