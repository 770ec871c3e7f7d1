using System.Collections.Immutable;

namespace OrleansPbft.Circles;

/// <summary>One participant under one charter, with its secrets.</summary>
/// <param name="Own">Seals its calls, and opens their results.</param>
/// <param name="Cipher">Null for a guest.</param>
/// <param name="PreviousCipher">That of the previous charter, with which a party reads the rows that it renews.</param>
internal sealed record Seat(
    Charter Charter,
    string Name,
    CircleKeys Keys,
    CallCipher Own,
    CircleCipher? Cipher = null,
    CircleCipher? PreviousCipher = null
)
{
    /// <exception cref="ArgumentException">The charter does not have these keys.</exception>
    public static Seat Of(Charter charter, CircleKeys keys) =>
        charter.Open(keys)
        ?? throw new ArgumentException("The charter does not have these keys. Check that it has your card.");
}

/// <summary>The charters and keys that a participant's operator has accepted. None ever comes from the cluster. Immutable.</summary>
internal sealed record Keyring(
    ImmutableList<Charter> Charters,
    ImmutableList<CircleKeys> Keys,
    ImmutableList<Seat> Seats
)
{
    public static Keyring Of(Charter charter, CircleKeys keys) => new([charter], [keys], [Seat.Of(charter, keys)]);

    /// <exception cref="ArgumentException">The charter is of another circle.</exception>
    public Keyring With(Charter charter, CircleKeys? keys)
    {
        if (charter.Circle != Charters[0].Circle)
            throw new ArgumentException(
                $"The charter is of the circle {charter.Circle}, and not of {Charters[0].Circle}."
            );
        var (charters, all) = (Charters.Add(charter), keys is null ? Keys : Keys.Add(keys));
        return new(charters, all, [.. charters.SelectMany(one => all.Select(one.Open)).OfType<Seat>()]);
    }

    public Seat? SeatIn(CharterHeader? header) => Seats.FindLast(seat => seat.Charter.Header.Digest == header?.Digest);

    /// <summary>Says why calls must wait while a charter is in force; null if they need not.</summary>
    /// <remarks>The cluster keeps even a submission that it refuses, and any view may be older than the renewal.</remarks>
    public string? FindHold(CharterHeader? inForce) =>
        Charters.OrderBy(static one => one.Version).Last().Header is var newest
        && inForce?.Version < newest.Version
        && inForce.Parties.FirstOrDefault(party => !newest.IsParty(party.Key)) is { } removed
            ? $"This host's calls wait for version {newest.Version} of the charter, because the old keys of {removed.Name} could read them."
            : null;

    /// <summary>Of several drafts of a renewal, the one that was accepted last.</summary>
    public Charter? SuccessorOf(CharterHeader header) => Charters.FindLast(one => one.Header.Previous == header.Digest);
}
