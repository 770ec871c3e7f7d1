namespace OrleansPbft.ClientConsole.Tables;

/// <summary>A table cannot be read or written, for the reasons in its lines.</summary>
internal sealed class TableException(IReadOnlyList<string> lines) : Exception(string.Join('\n', lines))
{
    public const int MaxProblems = 20;

    public IReadOnlyList<string> Lines => lines;
}
