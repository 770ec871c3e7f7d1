namespace OrleansPbft.ClientConsole.Keys;

/// <summary>Reads a signed line that people pass on, such as a consent, as it is pasted or from its file.</summary>
/// <remarks>The replicas parse such lines too. What they accept is frozen, so a line is cleaned before it is sent.</remarks>
internal static class PastedLine
{
    /// <returns>The argument itself if it names a folder or a PEM file.</returns>
    public static string Read(string argument) =>
        (File.Exists(argument) ? InputFile.ReadText(argument, TextKind.Key) : argument) is var text
        && text.Contains("-----BEGIN ", StringComparison.Ordinal)
            ? argument
            : Clean(text);

    /// <summary>Removes what <c>$(cat FILE)</c> keeps of a file from Windows: a byte order mark, and a CR.</summary>
    public static string Clean(string text) => text.TrimStart('\uFEFF').Trim();
}
