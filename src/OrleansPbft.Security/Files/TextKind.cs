namespace OrleansPbft.Security;

/// <summary>A kind of text that <see cref="InputFile"/> reads whole, with its limit (docs/reference/console.md).</summary>
/// <param name="Name">Completes "FILE is not ...".</param>
/// <param name="Marker">
/// What a text that is longer than <see cref="HeadChars"/> has in that many characters at its beginning. Where the limit
/// is high, the marker keeps a large file of another kind out of memory.
/// </param>
internal sealed record TextKind(string Name, int MaxBytes, string Marker = "")
{
    public const int HeadChars = 1 << 20;

    public static readonly TextKind Key = new("a key or a token", 16 << 10);

    /// <summary>Each rotation adds 241 bytes.</summary>
    public static readonly TextKind SealingKeys = new("a sealing key", 1 << 20);

    public static readonly TextKind Member = new("a member's file", 64 << 10);

    public static readonly TextKind Settings = new("a file of settings", 1 << 20);

    public static readonly TextKind Schema = new("a schema", 16 << 20);

    /// <summary>A short text, such as a digest, a number or a signed checkpoint.</summary>
    public static readonly TextKind Note = new("what its name says", 1 << 20);

    /// <summary>Each epoch adds its certificate, about 1.5 KB with four members.</summary>
    public static readonly TextKind Cluster = new("a cluster file", 256 << 20, "\"epochs\"");

    /// <summary>A receipt has the certificates of all earlier epochs, and its call.</summary>
    public static readonly TextKind Receipt = new("a receipt", 512 << 20, "c2sp.org/tlog-proof");

    public string Limit => MaxBytes < 1 << 20 ? $"{MaxBytes >> 10} KiB" : $"{MaxBytes >> 20} MiB";
}
