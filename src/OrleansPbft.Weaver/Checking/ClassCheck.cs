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
    public static IReadOnlyList<BuildDiagnostic> Run(string path, References references, SourceMap sources)
    {
        var context = new ProjectContext(references);
        try
        {
            var findProblems = context
                .LoadFromAssemblyName(new(RuntimeLibrary.Name))
                .GetType($"{RuntimeLibrary.Name}.GrainClassCheck", throwOnError: true)!
                .GetMethod("FindProblems")!
                .CreateDelegate<Func<Assembly, IReadOnlyList<(Type Type, string Problem)>>>();
            using var stream = new MemoryStream(File.ReadAllBytes(path)); // loading by path would lock the file
            return
            [
                .. findProblems(context.LoadFromStream(stream))
                    .Select(found => new BuildDiagnostic(
                        sources.Find(found.Type) ?? sources.Assembly,
                        Rules.GrainClass,
                        found.Problem
                    )),
            ];
        }
        catch (Exception problem)
            when (problem is IOException or BadImageFormatException or TypeLoadException or ReflectionTypeLoadException)
        {
            var message =
                $"The build could not load the grain classes to check them. Add {Rules.GrainClass} to NoWarn to leave that to the silo. {problem.Message}";
            return [new(sources.Assembly, Rules.GrainClass, message)];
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
