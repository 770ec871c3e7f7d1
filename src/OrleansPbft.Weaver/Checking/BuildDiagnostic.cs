namespace OrleansPbft.Weaver;

/// <summary>An error or a warning, which prints in the format that MSBuild recognizes.</summary>
internal sealed record BuildDiagnostic(SourceLocation Location, string Rule, string Message)
{
    public bool IsError { get; init; } = !Rules.IsWarning(Rule);

    public override string ToString() =>
        $"{Location}: {(IsError ? "error" : "warning")} {Rule}: {Message.ReplaceLineEndings(" ")}";
}

/// <summary>A place in a source file, or a whole file if the line is 0.</summary>
internal sealed record SourceLocation(string File, int Line = 0, int Column = 0)
{
    public override string ToString() => Line == 0 ? File : $"{File}({Line},{Column})";
}
