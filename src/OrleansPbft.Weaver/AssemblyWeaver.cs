using Mono.Cecil;
using Mono.Cecil.Cil;

namespace OrleansPbft.Weaver;

/// <summary>Checks the grains of one assembly, and rewrites its code if they pass.</summary>
internal static class AssemblyWeaver
{
    /// <returns>All errors and warnings. After an error, the assembly stays as the compiler wrote it.</returns>
    public static IReadOnlyList<BuildDiagnostic> Run(WeaverOptions options)
    {
        // A build runs this again if only a reference has changed. It must then see what a clean build sees.
        var unwoven = Path.Combine(
            Path.GetDirectoryName(options.Assembly)!,
            "unwoven",
            Path.GetFileName(options.Assembly)
        );
        if (IsRewritten(options.Assembly))
            CopyWithSymbols(unwoven, options.Assembly);

        using var references = new References(options.References);
        using var module = ModuleDefinition.ReadModule(
            options.Assembly,
            new()
            {
                InMemory = true,
                AssemblyResolver = references,
                ReadSymbols = true,
                SymbolReaderProvider = new DefaultSymbolReaderProvider(throwIfNoSymbol: false),
            }
        );
        var types = new TypeHierarchy(module);
        var grains = module.UserTypes().Where(types.IsGrainClass).ToList();
        var declaresGrains = grains.Count > 0 || module.UserTypes().Any(types.IsReplicated);
        if (!declaresGrains && !options.IsGrainLibrary)
            return [];

        references.Trusted.UnionWith(
            types
                .Modules.SelectMany(static one => one.Assembly.CustomAttributes)
                .Where(static one =>
                    one.AttributeType.FullName == $"{RuntimeLibrary.PublicNamespace}.TrustedAssemblyAttribute"
                )
                .Select(static one => (string)one.ConstructorArguments[0].Value)
        );
        var runtime = new RuntimeLibrary(references);
        var sources = new SourceMap(module, options.Sources);
        var check = new GrainCheck(module, grains, types, runtime, sources);
        var found = check.Run().ToList();
        if (declaresGrains && !options.NoWarn.Contains(Rules.GrainClass))
            found.AddRange(ClassCheck.Run(options.Assembly, references, sources));
        var diagnostics = found
            .Where(diagnostic => !options.NoWarn.Contains(diagnostic.Rule))
            .Select(diagnostic =>
                options.TreatsAsError(diagnostic.Rule) ? diagnostic with { IsError = true } : diagnostic
            )
            .OrderBy(static diagnostic => diagnostic.Location.File)
            .ThenBy(static diagnostic => diagnostic.Location.Line)
            .ToList();
        if (diagnostics.Exists(static diagnostic => diagnostic.IsError))
            return diagnostics;

        // Which parts of a library grains use is not known here.
        var isLibrary = options.IsGrainLibrary || grains.Count == 0;
        new ModuleRewriter(module, runtime).Rewrite(isUsedByGrains: method => isLibrary || check.Reaches(method));
        UnwovenImage.Embed(module, File.ReadAllBytes(options.Assembly));
        var key = options.KeyFile is null ? null : File.ReadAllBytes(options.KeyFile);
        CopyWithSymbols(options.Assembly, unwoven);
        module.Write(options.Assembly, new() { WriteSymbols = module.HasSymbols, StrongNameKeyBlob = key });
        return diagnostics;
    }

    private static bool IsRewritten(string assembly)
    {
        using var module = ModuleDefinition.ReadModule(assembly);
        return ModuleRewriter.IsRewritten(module);
    }

    private static void CopyWithSymbols(string from, string to)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(to)!);
        if (File.Exists(Path.ChangeExtension(from, "pdb")))
            File.Copy(Path.ChangeExtension(from, "pdb"), Path.ChangeExtension(to, "pdb"), overwrite: true);
        File.Copy(from, to, overwrite: true);
    }
}
