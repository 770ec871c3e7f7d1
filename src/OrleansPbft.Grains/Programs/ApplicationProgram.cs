using System.Reflection;
using System.Runtime.Loader;
using Microsoft.Extensions.DependencyInjection;
using OrleansPbft.Core;
using OrleansPbft.Grains.Replicated;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Grains.Programs;

/// <summary>The registrations of the silo's container, which name the classes behind what grains inject.</summary>
internal sealed record ServiceDescriptors(IServiceCollection All);

/// <summary>The application code that this process's replicas execute (ADR 0039).</summary>
/// <param name="provider">The silo's services.</param>
/// <param name="services">The replicated services of one replica.</param>
internal sealed class ApplicationProgram(IServiceProvider provider, IStateMachine[] services)
{
    private ReplicatedGrainService? Grains => services.OfType<ReplicatedGrainService>().SingleOrDefault();

    /// <summary>Digests the assemblies of grains and services, of what their constructors inject, and all that these refer to. It leaves out .NET,
    /// Orleans and this library.</summary>
    public ProgramIdentity Identify()
    {
        Type[] classes = [.. services.Select(static service => service.GetType()), .. Grains is null ? [] : GrainsService.TypesIn(provider)];
        var factories = provider.GetServices<ServiceRegistration>().Select(static one => one.Create.Method.Module.Assembly);
        var found = new HashSet<Assembly>(classes.Select(static type => type.Assembly).Where(static assembly => !IsOurs(assembly)));
        found.UnionWith(factories.Concat(FindInjected(classes)).Where(static assembly => !IsPlatform(assembly)));
        for (var next = new Queue<Assembly>(found); next.TryDequeue(out var assembly);)
        {
            foreach (var used in LoadReferences(assembly).Where(used => !IsPlatform(used) && found.Add(used))) next.Enqueue(used);
        }

        return new(found.Select(static assembly => (assembly.GetName().Name!, AssemblyDigest.Of(assembly))));
    }

    /// <summary>Reads every grain in a saved state with this code.</summary>
    /// <returns>A sentence for each kind of value that would be lost.</returns>
    public IReadOnlyList<string> FindLosses(StateSnapshot state)
    {
        var tree = state.Trees.Where((_, i) => state.Header.Trees[i].Name == Grains?.Name).SingleOrDefault();
        return tree is null ? [] : StoredStateCheck.FindLosses(provider.GetRequiredService<GrainClasses>(), tree);
    }

    /// <summary>Finds the assemblies that implement or make the constructors' parameters, and theirs in turn. It creates nothing.</summary>
    private IEnumerable<Assembly> FindInjected(Type[] classes)
    {
        var descriptors = provider.GetRequiredService<ServiceDescriptors>().All.ToLookup(static one => DefinitionOf(one.ServiceType));
        var seen = new HashSet<Type>(classes);
        for (var next = new Queue<Type>(classes); next.TryDequeue(out var type);)
        {
            var parameters = type.GetConstructors().SelectMany(static one => one.GetParameters()).Select(static one => one.ParameterType);
            foreach (var one in parameters.SelectMany(static one => one.GenericTypeArguments.Prepend(one)).SelectMany(one => descriptors[DefinitionOf(one)]))
            {
                Delegate? factory = one.IsKeyedService ? one.KeyedImplementationFactory : one.ImplementationFactory;
                var implementation = one.IsKeyedService
                    ? one.KeyedImplementationType ?? one.KeyedImplementationInstance?.GetType()
                    : one.ImplementationType ?? one.ImplementationInstance?.GetType();
                yield return implementation?.Assembly ?? factory!.Method.Module.Assembly;
                if (implementation is not null && !IsPlatform(implementation.Assembly) && seen.Add(implementation)) next.Enqueue(implementation);
            }
        }

        static Type DefinitionOf(Type type) => type.IsGenericType ? type.GetGenericTypeDefinition() : type;
    }

    private static IEnumerable<Assembly> LoadReferences(Assembly assembly)
    {
        var context = AssemblyLoadContext.GetLoadContext(assembly) ?? AssemblyLoadContext.Default;
        return assembly.GetReferencedAssemblies().Select(TryLoad).OfType<Assembly>();

        Assembly? TryLoad(AssemblyName name)
        {
            try
            {
                return context.LoadFromAssemblyName(name);
            }
            catch (FileNotFoundException)
            {
                return null; // an optional dependency that is not deployed, so it cannot run either
            }
        }
    }

    private static bool IsPlatform(Assembly assembly) =>
        assembly.IsDynamic || IsOurs(assembly) || assembly.GetCustomAttribute<AssemblyCompanyAttribute>()?.Company is "Microsoft" or "Microsoft Corporation";

    private static bool IsOurs(Assembly assembly) => assembly.GetCustomAttributes<AssemblyMetadataAttribute>().Any(static one => one.Key == "OrleansPbft.Library");
}
