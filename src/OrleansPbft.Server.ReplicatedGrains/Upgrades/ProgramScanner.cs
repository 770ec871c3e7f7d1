using System.Reflection;
using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.Options;

namespace OrleansPbft.Server;

/// <summary>Finds the application code that replicated grains can run (docs/internals/values.md#the-program).</summary>
/// <param name="descriptors">The registrations of the silo's container, which tell which classes are injected.</param>
internal sealed class ProgramScanner(IServiceCollection descriptors)
{
    /// <summary>
    /// Computes the program's identity from the assemblies of the grains, of their injected dependencies, and
    /// of everything that those assemblies reference. .NET, Orleans and this library are left out. The identity also
    /// covers which of the application's classes are registered for injection.
    /// </summary>
    public ProgramIdentity Identify(Type[] classes)
    {
        var found = new HashSet<Assembly>(
            classes.Select(static type => type.Assembly).Where(static assembly => !IsOurs(assembly))
        );
        var injected = FindInjected(classes);
        found.UnionWith(injected.SelectMany(AssembliesOf).Where(static assembly => !IsPlatform(assembly)));
        for (var next = new Queue<Assembly>(found); next.TryDequeue(out var assembly); )
        {
            foreach (
                var used in KnownTypes.LoadReferences(assembly).Where(used => !IsPlatform(used) && found.Add(used))
            )
                next.Enqueue(used);
        }

        var choices = descriptors
            .Where(injected.Contains)
            .GroupBy(static descriptor => descriptor.ServiceType)
            .Where(static group =>
                group.Any(static descriptor => ClassOf(descriptor) is { } type && !IsPlatform(type.Assembly))
            );
        return new(
            found
                .Select(static assembly => (assembly.GetName().Name!, AssemblyDigest.Of(assembly)))
                .Concat(choices.Select(DigestChoice))
        );
    }

    /// <summary>
    /// Finds the registrations that supply the classes' constructor parameters, recursively. No service is
    /// instantiated.
    /// </summary>
    private HashSet<ServiceDescriptor> FindInjected(Type[] classes)
    {
        var (found, seen) = (new HashSet<ServiceDescriptor>(), new HashSet<Type>(classes));
        for (var next = new Queue<Type>(classes); next.TryDequeue(out var type); )
        {
            var parameters = type.GetConstructors()
                .SelectMany(static constructor => constructor.GetParameters())
                .Select(static parameter => parameter.ParameterType);
            var wanted = parameters
                .SelectMany(static parameter => parameter.GenericTypeArguments.Prepend(parameter))
                .ToArray();
            foreach (
                var descriptor in descriptors.Where(descriptor =>
                    wanted.Any(parameter => Supplies(descriptor.ServiceType, parameter))
                )
            )
            {
                found.Add(descriptor);
                if (
                    ClassOf(descriptor) is { } implementation
                    && !IsPlatform(implementation.Assembly)
                    && seen.Add(implementation)
                )
                    next.Enqueue(implementation);
            }
        }

        return found;
    }

    private static bool Supplies(Type service, Type parameter) =>
        service == parameter
        || (parameter.IsGenericType && service == parameter.GetGenericTypeDefinition())
        || OptionsConfiguredBy(service) == parameter;

    /// <summary>The application's options class that a service configures; null for any other service.</summary>
    private static Type? OptionsConfiguredBy(Type service)
    {
        if (service.GenericTypeArguments is not [var options] || IsPlatform(options.Assembly))
            return null;
        var definition = service.GetGenericTypeDefinition();
        return definition == typeof(IConfigureOptions<>) || definition == typeof(IPostConfigureOptions<>)
            ? options
            : null;
    }

    private static Type? ClassOf(ServiceDescriptor descriptor) =>
        InstanceOf(descriptor)?.GetType()
        ?? (descriptor.IsKeyedService ? descriptor.KeyedImplementationType : descriptor.ImplementationType);

    private static object? InstanceOf(ServiceDescriptor descriptor) =>
        descriptor.IsKeyedService ? descriptor.KeyedImplementationInstance : descriptor.ImplementationInstance;

    /// <summary>
    /// Returns the assemblies that determine what a registration supplies. The code that created a registered instance
    /// or options value is unknown, so the entry assembly is included for such registrations.
    /// </summary>
    private static IEnumerable<Assembly> AssembliesOf(ServiceDescriptor descriptor)
    {
        Delegate? factory = descriptor.IsKeyedService
            ? descriptor.KeyedImplementationFactory
            : descriptor.ImplementationFactory;
        var assembly = ClassOf(descriptor)?.Assembly ?? factory!.Method.Module.Assembly;
        var isValue =
            OptionsConfiguredBy(descriptor.ServiceType) is not null
            || (InstanceOf(descriptor) is not null && !IsPlatform(assembly));
        return isValue && Assembly.GetEntryAssembly() is { } host ? [assembly, host] : [assembly];
    }

    /// <summary>
    /// Digests which classes are registered for a service, and in which order. The host can change the registrations
    /// without changing any of those classes.
    /// </summary>
    private static (string Name, string Digest) DigestChoice(IGrouping<Type, ServiceDescriptor> registrations)
    {
        var choice = string.Join(
            '\n',
            registrations.Select(static descriptor =>
                $"{descriptor.ServiceKey} {descriptor.Lifetime} {ClassOf(descriptor)}"
            )
        );
        return (
            $"the registration of {registrations.Key}",
            Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(choice)))
        );
    }

    private static bool IsPlatform(Assembly assembly) =>
        assembly.IsDynamic
        || IsOurs(assembly)
        || assembly.GetCustomAttribute<AssemblyCompanyAttribute>()?.Company is "Microsoft" or "Microsoft Corporation";

    private static bool IsOurs(Assembly assembly) =>
        assembly
            .GetCustomAttributes<AssemblyMetadataAttribute>()
            .Any(static attribute => attribute.Key == "OrleansPbft.Library");
}
