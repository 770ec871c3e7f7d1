namespace OrleansPbft.Security;

/// <summary>Checks a path that a person has written in an option or a setting.</summary>
internal static class TypedPath
{
    /// <summary>
    /// Refuses the shell's notation for a home folder. A shell leaves it as it is after an equals sign and in quotes,
    /// and .NET would create a folder with the name <c>~</c>.
    /// </summary>
    /// <param name="name">The option or setting.</param>
    /// <returns>Null if the path is fine.</returns>
    public static string? FindProblem(string name, string? path) =>
        path is "~" || (path is ['~', ..] && path.AsSpan().ContainsAny('/', '\\'))
            ? $"{name} ('{path}') begins with ~, which only a shell expands. Write the full path, or ./{path} for a folder of that name."
            : null;
}
