using Mono.Cecil;
using Mono.Cecil.Cil;

namespace OrleansPbft.Weaver;

/// <summary>Checks the grains of one assembly, and rewrites its code if they pass.</summary>
internal static class AssemblyWeaver
{
    /// <returns>All errors. If there are any, the assembly is unchanged.</returns>
    public static IReadOnlyList<BuildError> Run(WeaverOptions options)
    {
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
        var errors = check.Run().ToList();
        if (declaresGrains && !options.NoWarn.Contains(Rules.GrainClass))
            errors.AddRange(ClassCheck.Run(options.Assembly, references, sources));
        errors.RemoveAll(error => options.NoWarn.Contains(error.Rule));
        if (errors.Count > 0 || ModuleRewriter.IsRewritten(module))
            return [.. errors.OrderBy(static one => one.Location.File).ThenBy(static one => one.Location.Line)];

        // Which parts of a library grains use is not known here.
        var isLibrary = options.IsGrainLibrary || grains.Count == 0;
        new ModuleRewriter(module, runtime).Rewrite(isUsedByGrains: method => isLibrary || check.Reaches(method));
        var key = options.KeyFile is null ? null : File.ReadAllBytes(options.KeyFile);
        module.Write(options.Assembly, new() { WriteSymbols = module.HasSymbols, StrongNameKeyBlob = key });
        return [];
    }
}
