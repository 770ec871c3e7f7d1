namespace OrleansPbft.Weaver;

/// <summary>An error, which prints in the format that MSBuild recognizes.</summary>
internal sealed record BuildError(SourceLocation Location, string Rule, string Message)
{
    public override string ToString() => $"{Location}: error {Rule}: {Message.ReplaceLineEndings(" ")}";
}

/// <summary>A place in a source file, or a whole file if the line is 0.</summary>
internal sealed record SourceLocation(string File, int Line = 0, int Column = 0)
{
    public override string ToString() => Line == 0 ? File : $"{File}({Line},{Column})";
}
