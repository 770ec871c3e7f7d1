namespace OrleansPbft;

/// <summary>A party or a guest in a <see cref="Charter"/>.</summary>
/// <param name="Name">Private grains see it as their caller's domain. Up to 50 small letters, digits, dots, dashes and underscores.</param>
/// <param name="Card">Its <see cref="CircleKeys.Card"/>.</param>
/// <param name="Roles">Its roles in the circle. It can give its users only these.</param>
public sealed record CircleParticipant(string Name, string Card, IReadOnlyList<string> Roles)
{
    /// <summary>True if it runs no host, may call only methods that need one of its roles, and learns only their results.</summary>
    public bool IsGuest { get; init; }
}
