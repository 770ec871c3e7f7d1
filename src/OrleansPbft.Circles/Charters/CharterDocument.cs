namespace OrleansPbft.Circles;

/// <summary>A charter as its file has it, in JSON. The fingerprint covers its encoding as a record. Bytes are hexadecimal.</summary>
/// <param name="Circle">Empty in version 1, whose fingerprint gives the id.</param>
/// <param name="Commitment">The <see cref="CircleCipher.Commitment"/>, so that all parties open the same secret.</param>
internal sealed record CharterDocument(
    string Circle,
    int Version,
    string Previous,
    int Needed,
    string Program,
    int FormatVersion,
    string[] Removals,
    string Drafter,
    CharterEntry[] Participants,
    string Commitment,
    string Signature = ""
) : IArrayRecord<CharterDocument>
{
    public static CharterDocument Map(ref RecordCodec c, CharterDocument? r) =>
        new(
            c.Of("circle"u8, r?.Circle),
            c.Of("version"u8, r?.Version),
            c.Of("previous"u8, r?.Previous),
            c.Of("needed"u8, r?.Needed),
            c.Of("program"u8, r?.Program),
            c.Of("formatVersion"u8, r?.FormatVersion),
            c.Of("removals"u8, r?.Removals),
            c.Of("drafter"u8, r?.Drafter),
            c.Of("participants"u8, r?.Participants),
            c.Of("commitment"u8, r?.Commitment)
        );
}

/// <param name="Sealed">For a party, the circle's secret and then the previous charter's, if any. For a guest, its own key.</param>
internal sealed record CharterEntry(string Name, string Card, string[] Roles, bool IsGuest, string Sealed)
    : IArrayRecord<CharterEntry>
{
    public static CharterEntry Map(ref RecordCodec c, CharterEntry? r) =>
        new(
            c.Of("name"u8, r?.Name),
            c.Of("card"u8, r?.Card),
            c.Of("roles"u8, r?.Roles),
            c.Of("isGuest"u8, r?.IsGuest),
            c.Of("sealed"u8, r?.Sealed)
        );
}
