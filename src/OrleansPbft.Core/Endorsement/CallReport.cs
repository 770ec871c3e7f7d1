namespace OrleansPbft.Core;

/// <summary>The calls that a <see cref="ProtocolEvent"/> is about. Clients choose parts of both strings.</summary>
/// <param name="Name">The call, such as <c>Account/alice.Deposit</c>. For a read, its first few calls.</param>
/// <param name="Cause">
/// What differed, or why the call could not be finished. The cause may quote results and state, so it is kept apart
/// from the name, and only the replica's own operator can see it.
/// </param>
internal sealed record CallReport(string Name, string? Cause)
{
    public override string ToString() => Cause is null ? Name : $"{Name}: {Cause}";
}
