namespace OrleansPbft.Weaver;

/// <summary>Finds the assemblies that a project references, and no others.</summary>
internal sealed class References(IEnumerable<string> paths) : IAssemblyResolver
{
    private readonly Dictionary<string, AssemblyDefinition?> _opened = [];
    private readonly ILookup<string, string> _paths = paths
        .Where(static path => Path.GetExtension(path) is ".dll" or ".exe")
        .ToLookup(static path => Path.GetFileNameWithoutExtension(path), StringComparer.OrdinalIgnoreCase);

    public HashSet<string> Trusted { get; } = new(StringComparer.OrdinalIgnoreCase);

    public string? FindPath(string name) => _paths[name].FirstOrDefault();

    /// <returns>The assembly; null if the project does not have it.</returns>
    public AssemblyDefinition? Resolve(string name)
    {
        if (_opened.TryGetValue(name, out var assembly))
            return assembly;
        return _opened[name] = FindPath(name) is { } path ? ReadUnwoven(path) : null;
    }

    public AssemblyDefinition? Resolve(AssemblyNameReference name) => Resolve(name.Name);

    public AssemblyDefinition? Resolve(AssemblyNameReference name, ReaderParameters parameters) => Resolve(name.Name);

    public void Dispose()
    {
        foreach (var assembly in _opened.Values)
            assembly?.Dispose();
    }

    /// <summary>
    /// Reads a library as the compiler wrote it. The rules of the check look for calls of .NET, which the weaver may
    /// have replaced in the library's file.
    /// </summary>
    private AssemblyDefinition ReadUnwoven(string path)
    {
        var assembly = AssemblyDefinition.ReadAssembly(path, new() { AssemblyResolver = this });
        if (UnwovenImage.Extract(assembly.MainModule) is not { } image)
            return assembly;
        assembly.Dispose();
        var unwoven = AssemblyDefinition.ReadAssembly(image, new() { AssemblyResolver = this });
        ModuleRewriter.MarkAsRewritten(unwoven.MainModule);
        return unwoven;
    }
}
