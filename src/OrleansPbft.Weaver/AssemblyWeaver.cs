namespace OrleansPbft.Weaver;

/// <summary>
/// The <em>weaver</em> checks the replicated grains of one compiled assembly, and weaves the assembly if the check
/// finds no error. <em>Weaving</em> rewrites the IL so that the code counts its work, and uses the time and random
/// values that the replicas have agreed on.
/// </summary>
internal static class AssemblyWeaver
{
    /// <returns>All errors and warnings. After an error, the assembly stays as the compiler wrote it.</returns>
    public static IReadOnlyList<BuildDiagnostic> Run(WeaverOptions options)
    {
        // MSBuild runs the weaver without compiling again if only a reference has changed. The assembly is then woven
        // already, so start from the saved copy of the compiler's output.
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
                ThrowIfSymbolsAreNotMatching = false, // a build without symbols leaves those of an earlier build
            }
        );
        var types = new TypeHierarchy(module);
        var grains = module.UserTypes().Where(types.IsGrainClass).ToList();
        var declaresGrains = grains.Count > 0 || module.UserTypes().Any(types.IsReplicated);
        if (!declaresGrains && !options.IsGrainLibrary)
            return [];

        // The counters restore the depth and charge for an exception in the catch block of a state machine.
        if (module.UserTypes().SelectMany(static type => type.Methods).FirstOrDefault(IsRuntimeAsync) is { } method)
        {
            var map = new SourceMap(module, options.Sources);
            var message =
                $"Remove runtime-async=on from the <Features> of the project {module.Assembly.Name.Name}. The build can count the work of an async method, such as '{Rules.NameOf(method)}', only in a state machine. Projects that have no grains and are not woven may keep the feature.";
            return [new(map.Find(method) ?? map.Assembly, Rules.Uncounted, message)];
        }

        try
        {
            if (LineEnds.Normalize(module, options))
                return Run(options with { Recompile = null });
        }
        catch (InvalidDataException failure)
        {
            var advice = "Save the project's sources with LF, because the build cannot convert their line ends.";
            return [new(new(options.Assembly), Rules.Machine, $"{advice} {failure.Message}")];
        }

        references.Trusted.UnionWith(
            types
                .Modules.SelectMany(static visible => visible.Assembly.CustomAttributes)
                .Where(static attribute =>
                    attribute.AttributeType.FullName == $"{RuntimeLibrary.PublicNamespace}.TrustedAssemblyAttribute"
                )
                .Select(static attribute => (string)attribute.ConstructorArguments[0].Value)
        );
        var runtime = new RuntimeLibrary(references);
        var sources = new SourceMap(module, options.Sources);
        var check = new GrainCheck(module, grains, types, runtime, sources);
        var found = check.Run().ToList();
        if (declaresGrains)
            found.AddRange(ClassCheck.Run(references, sources, options));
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

        // The grains that use a library are in other projects, so assume that they use all of its methods.
        var isLibrary = options.IsGrainLibrary || grains.Count == 0;
        new ModuleRewriter(module, runtime).Rewrite(isUsedByGrains: method => isLibrary || check.Reaches(method));
        UnwovenImage.Embed(module, File.ReadAllBytes(options.Assembly));
        var key = options.KeyFile is null ? null : File.ReadAllBytes(options.KeyFile);
        CopyWithSymbols(options.Assembly, unwoven);
        module.Write(options.Assembly, new() { WriteSymbols = module.HasSymbols, StrongNameKeyBlob = key });
        return diagnostics;
    }

    private static bool IsRuntimeAsync(MethodDefinition method) =>
        ((System.Reflection.MethodImplAttributes)method.ImplAttributes).HasFlag(
            System.Reflection.MethodImplAttributes.Async
        );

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
