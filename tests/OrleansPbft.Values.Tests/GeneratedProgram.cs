using System.Reflection;
using System.Runtime.Loader;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Serialization.Configuration;
using Orleans.Serialization.TypeSystem;
using OrleansPbft.Tests;

namespace OrleansPbft.Values.Tests;

/// <summary>
/// One release of all cases. The assemblies of all releases have one name, and each has its own load context.
/// </summary>
internal sealed class GeneratedProgram(Assembly assembly) : TypeResolver
{
    private const string Name = "Generated";

    // DispatchProxy confuses the interfaces of two assemblies that have the same name and version.
    private static int s_version;

    private readonly CachedTypeResolver _otherTypes = new();

    /// <summary>Runs the compiler with Orleans' generator, and then the weaver, which must have no objection.</summary>
    public static async Task<GeneratedProgram> BuildAsync(Case[] cases, Release release, DirectoryInfo parent)
    {
        var stem = Path.Combine(parent.CreateSubdirectory($"{release}").FullName, Name);
        var (source, output, tests) = ($"{stem}.cs", $"{stem}.dll", typeof(IProbe).Assembly.Location);
        await File.WriteAllTextAsync(source, Probe.SourceOf(cases, release, Interlocked.Increment(ref s_version)));
        var compiling = ReadOwn("pbft-compiler.txt", "/reference:", "Orleans.CodeGenerator.dll")
            .Concat([$"/reference:{tests}", $"/out:{output}", "/target:library", "/warn:0", source])
            .Select(static argument => $"\"{argument.Replace("\"", "", StringComparison.Ordinal)}\"");
        await File.WriteAllLinesAsync($"{stem}.compiler", compiling);
        await RunAsync("Compiler", "/noconfig", $"@{stem}.compiler");

        string[] weaving =
        [
            .. ReadOwn("pbft-weaver.rsp", "reference="),
            $"reference={tests}",
            $"assembly={output}",
            "strict=true",
        ];
        await File.WriteAllLinesAsync($"{stem}.weaver", weaving);
        await RunAsync("Weaver", $"{stem}.weaver");
        await using var image = File.OpenRead(output);
        return new(new AssemblyLoadContext($"{release}").LoadFromStream(image));

        static IEnumerable<string> ReadOwn(string file, params string[] wanted) =>
            File.ReadLines(Path.Combine(ProgramProcess.PathOf("Intermediate"), file))
                .Where(line => wanted.Any(line.Contains));

        async Task RunAsync(string tool, params string[] arguments)
        {
            await using var process = ProgramProcess.Start(tool, arguments);
            if (await process.ExitAsync(5 * SafetyNet.Limit) != 0)
                Assert.Fail($"{tool} has failed.\n{process.Output}{process.Errors}\n{string.Join<Case>('\n', cases)}");
        }
    }

    public Type[] GrainsOf(Case of) => [ResolveType($"{of.Name}.{of.Name}"), ResolveType("Target")];

    public IProbeClient ClientOf(Case of)
    {
        var message = ResolveType($"{of.Name}.Message");
        Type[] arguments = [ResolveType($"{of.Name}.I{of.Name}"), message, message.GetProperty("Value")!.PropertyType];
        return (IProbeClient)Activator.CreateInstance(typeof(ProbeClient<,,>).MakeGenericType(arguments))!;
    }

    /// <summary>Until disposed, the current flow finds this release by name, as if its process had no other.</summary>
    public IDisposable Enter() => AssemblyLoadContext.EnterContextualReflection(assembly);

    /// <summary>
    /// Leaves only this release in a host. Orleans has registered the types of all loaded assemblies.
    /// </summary>
    public void Isolate(IServiceCollection services)
    {
        foreach (
            var service in services
                .Where(static service => service.ImplementationType?.Assembly.GetName().Name == Name)
                .ToArray()
        )
            services.Remove(service);
        foreach (var manifest in assembly.GetCustomAttributes<TypeManifestProviderAttribute>())
            services.AddSingleton(typeof(IConfigureOptions<TypeManifestOptions>), manifest.ProviderType);
        services.AddSingleton<TypeResolver>(this);
    }

    public override Type ResolveType(string name) =>
        TryResolveType(name, out var type) ? type : throw new TypeLoadException($"This release has no type {name}.");

    public override bool TryResolveType(string name, out Type type)
    {
        type = Type.GetType(name, owner => owner.Name == Name ? assembly : Assembly.Load(owner), Find)!;
        return type is not null;

        Type? Find(Assembly? owner, string part, bool ignoresCase) =>
            (owner ?? assembly).GetType(part)
            ?? (
                _otherTypes.TryResolveType(part, out var other) && other.Assembly.GetName().Name != Name ? other : null
            );
    }
}
