namespace OrleansPbft.ClientConsole.Backups;

/// <summary>A silo's program has refused its task. The message has the reasons, and may have several lines.</summary>
internal sealed class OfflineTaskException(string message) : Exception(message)
{
    /// <summary>Further lines are indented, so that a line break in an imported key cannot forge another message.</summary>
    public IEnumerable<string> Lines => Message.Split('\n').Select(static (line, i) => i == 0 ? line : $"  {line}");
}
