namespace OrleansPbft.Core;

/// <summary>Identifies a request, however often it arrives: it is executed at most once.</summary>
/// <remarks>
/// The client chooses the session's id. The client is part of the request's id, so another client cannot block a
/// request by using the same session id and number.
/// </remarks>
/// <param name="Number">Its number in the session, 1 or more.</param>
internal readonly record struct RequestId(ClientId Client, SessionId Session, long Number)
{
    public override string ToString() => $"{Client.ToString()[..8]}/{Session}/{Number}";
}
