namespace OrleansPbft;

/// <summary>A party or a guest in a <see cref="Charter"/>.</summary>
public sealed record CircleParticipant
{
    /// <summary>Describes a party.</summary>
    public CircleParticipant(string name, string card, IReadOnlyList<string> roles) =>
        (Name, Card, Roles) = (name, card, roles);

    /// <summary>Private grains see it as their caller's domain. Up to 50 small letters, digits, dots, dashes and underscores.</summary>
    public string Name { get; init; }

    /// <summary>Its <see cref="CircleKeys.Card"/>.</summary>
    public string Card { get; init; }

    /// <summary>Its roles in the circle. It can give its users only these.</summary>
    public IReadOnlyList<string> Roles { get; }

    /// <summary>True if it runs no host, may call only methods that need one of its roles, and learns only their results.</summary>
    public bool IsGuest { get; init; }
}
