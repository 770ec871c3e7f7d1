using System.Reflection;
using System.Runtime.Loader;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Serialization.Configuration;
using Orleans.Serialization.TypeSystem;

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

    public static async Task<GeneratedProgram> BuildAsync(Case[] cases, Release release, DirectoryInfo parent)
    {
        var source = Probe.SourceOf(cases, release, Interlocked.Increment(ref s_version));
        var folder = parent.CreateSubdirectory($"{release}");
        return new(await Toolchain.BuildAsync(Name, source, folder, isForSilo: true, string.Join<Case>('\n', cases)));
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
