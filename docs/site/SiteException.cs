namespace OrleansPbft.Site;

/// <summary>The site cannot be built, or has failed a check.</summary>
internal sealed class SiteException(string message) : Exception(message)
{
    public static void ThrowIfAny(string heading, IEnumerable<string> problems)
    {
        var lines = string.Concat(problems.Select(static problem => $"\n  {problem}"));
        if (lines.Length > 0)
            throw new SiteException(heading + lines);
    }
}
