using System.Reflection;
using System.Runtime.InteropServices;
using System.Runtime.Loader;

namespace OrleansPbft.Weaver;

/// <summary>
/// Loads the compiled assembly, and runs the validation of grain classes that a silo runs when it starts. So the build
/// and the silo cannot disagree about what a valid class is.
/// </summary>
internal static class ClassCheck
{
    /// <summary>The classes of the runtime library that check an assembly. A silo does not run the second.</summary>
    private static readonly (string Rule, string Class)[] Checks =
    [
        (Rules.GrainClass, "GrainClassCheck"),
        (Rules.ForgottenRule, "ForgottenRules"),
    ];

    public static IReadOnlyList<BuildDiagnostic> Run(References references, SourceMap sources, WeaverOptions options)
    {
        var checks = Array.FindAll(Checks, check => !options.NoWarn.Contains(check.Rule));
        if (checks is [])
            return [];
        var context = new ProjectContext(references);
        try
        {
            var runtime = context.LoadFromAssemblyName(new(RuntimeLibrary.Name));
            using var stream = new MemoryStream(File.ReadAllBytes(options.Assembly)); // loading by path would lock the file
            var assembly = context.LoadFromStream(stream);
            return
            [
                .. from check in checks
                let findProblems = runtime
                    .GetType($"{RuntimeLibrary.Name}.{check.Class}", throwOnError: true)!
                    .GetMethod("FindProblems")!
                    .CreateDelegate<Func<Assembly, IReadOnlyList<(Type Type, string Problem)>>>()
                from found in findProblems(assembly)
                select new BuildDiagnostic(sources.Find(found.Type) ?? sources.Assembly, check.Rule, found.Problem),
            ];
        }
        catch (Exception problem)
            when (problem is IOException or BadImageFormatException or TypeLoadException or ReflectionTypeLoadException)
        {
            var message =
                $"The build could not load the grain classes to check them. With {Rules.GrainClass} and {Rules.ForgottenRule} in NoWarn, the silo checks the classes, and nothing checks for methods without a rule. {problem.Message}";
            return [new(sources.Assembly, checks[0].Rule, message)];
        }
        finally
        {
            context.Unload();
        }
    }

    private sealed class ProjectContext(References references) : AssemblyLoadContext(isCollectible: true)
    {
        private static readonly DirectoryInfo Runtime = new(RuntimeEnvironment.GetRuntimeDirectory());

        protected override Assembly? Load(AssemblyName assemblyName)
        {
            var name = assemblyName.Name!;
            if (references.Resolve(name)?.Has("ReferenceAssemblyAttribute") == false)
                return LoadFromAssemblyPath(Path.GetFullPath(references.FindPath(name)!));
            var isInRuntime = File.Exists(Path.Combine(Runtime.FullName, $"{name}.dll"));
            return !isInRuntime && FindInOtherFramework(name) is { } path ? LoadFromAssemblyPath(path) : null;
        }

        /// <summary>
        /// Finds an assembly of a shared framework such as ASP.NET Core, which is installed beside the runtime. The
        /// project references only its reference assembly, which cannot be loaded.
        /// </summary>
        private static string? FindInOtherFramework(string name) =>
            Runtime
                .Parent!.Parent!.EnumerateDirectories()
                .SelectMany(static framework => framework.EnumerateDirectories())
                .OrderByDescending(static version => version.Name.AsSpan().CommonPrefixLength(Runtime.Name))
                .Select(version => Path.Combine(version.FullName, $"{name}.dll"))
                .FirstOrDefault(File.Exists);
    }
}
