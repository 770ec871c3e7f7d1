namespace OrleansPbft.ClientConsole.Backups;

/// <summary>Thrown when a silo's program rejects its task. The message, which may span lines, explains why.</summary>
internal sealed class OfflineTaskException(string message) : Exception(message)
{
    /// <summary>Further lines are indented, so that a line break in an imported key cannot forge another message.</summary>
    public IEnumerable<string> Lines => Message.Split('\n').Select(static (line, i) => i == 0 ? line : $"  {line}");
}
