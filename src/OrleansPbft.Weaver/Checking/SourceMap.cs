using System.Text.RegularExpressions;

namespace OrleansPbft.Weaver;

/// <summary>Finds the source of the project's compiled code.</summary>
internal sealed class SourceMap(ModuleDefinition module, IReadOnlyList<string> files)
{
    /// <summary>The assembly's file, as the location of diagnostics that have no source line.</summary>
    public SourceLocation Assembly { get; } = new(module.FileName);

    /// <summary>Finds the statement that contains an instruction; null in another assembly, and in code without a source.</summary>
    public SourceLocation? Find(MethodDefinition method, Instruction? instruction = null)
    {
        if (method.Module != module)
            return null;
        var points = method.DebugInformation.SequencePoints.Where(static point => !point.IsHidden).ToList();
        var point = points.LastOrDefault(point => point.Offset <= instruction?.Offset) ?? points.FirstOrDefault();
        return point is null ? null : new(point.Document.Url, point.StartLine, point.StartColumn);
    }

    /// <summary>The declaration of a type.</summary>
    /// <remarks>Symbols have lines only for statements, so this searches the source text.</remarks>
    public SourceLocation Find(TypeDefinition type)
    {
        var statement = type.Methods.Select(method => Find(method)).FirstOrDefault(static found => found is not null);
        var declaration = new Regex(
            $@"\b(class|enum|interface|record|struct|union)\s+{Regex.Escape(type.PlainName())}\b"
        );
        foreach (var file in files.OrderByDescending(file => file == statement?.File).Where(File.Exists))
        {
            foreach (var (index, line) in File.ReadLines(file).Index())
            {
                if (declaration.Match(line.Split("//")[0]) is { Success: true } match)
                    return new(file, index + 1, match.Index + 1);
            }
        }

        return statement ?? Assembly;
    }

    /// <summary>The declaration of a loaded type; null if it is not the project's.</summary>
    public SourceLocation? Find(Type type) =>
        type.Assembly.GetName().Name == module.Assembly.Name.Name
        && module.LookupToken(type.MetadataToken) is TypeDefinition definition
            ? Find(definition)
            : null;
}
