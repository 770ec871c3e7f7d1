namespace OrleansPbft.ClientConsole.Keys;

/// <summary>
/// Lets a founder sign an import or a recovery only after computing it. Whoever computes one alone could invent
/// balances and names. A digest on the command line would not do, because people would copy it from the document.
/// </summary>
internal static class ComputedDigest
{
    /// <summary>Notes a document's digest in each founder's own folder, which is one that has a client's private key.</summary>
    /// <param name="members">The founders' public files.</param>
    public static void Save(ClusterFile computed, IEnumerable<FileInfo> members)
    {
        foreach (var folder in members.Select(static file => file.DirectoryName!))
        {
            if (File.Exists(Path.Combine(folder, ConfigFolder.ClientKey)))
                File.WriteAllText(
                    Path.Combine(folder, ConfigFolder.ComputedDigest),
                    computed.Founding.Digest.ToHex() + "\n"
                );
        }
    }

    /// <exception cref="InvalidDataException">The document has a state, and this founder has not computed it.</exception>
    public static void Require(ClusterFile offered, string folder)
    {
        if (offered.Founding.Recovered == default)
            return;
        var path = Path.Combine(folder, ConfigFolder.ComputedDigest);
        if (!File.Exists(path))
            throw new InvalidDataException(
                $"This cluster begins with data that you have not computed. Run the same 'cluster import' or 'cluster recover' yourself, with --member {ShellWord.OfPath(Path.Combine(folder, ConfigFolder.Member))} for your organisation."
            );
        if (InputFile.ReadText(path, TextKind.Note).Trim() != offered.Founding.Digest.ToHex())
            throw new InvalidDataException(
                "This document differs from the one that you have last computed. Do not sign it. Compare both with 'keys show': sources, options and the order of the members must be equal."
            );
    }
}
