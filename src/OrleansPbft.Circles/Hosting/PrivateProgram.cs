using Microsoft.Extensions.Options;
using Orleans.Serialization;
using Orleans.Serialization.Configuration;
using OrleansPbft.Server;

namespace OrleansPbft.Circles;

/// <summary>The private classes of this process, and the code that they can run.</summary>
/// <param name="services">The registrations of the host's container, which tell which classes are injected.</param>
internal sealed class PrivateProgram(IServiceCollection services, Type[] classes)
{
    public Type[] Classes => classes;

    /// <summary>What a charter names as its program. It covers the same as the program of a cluster's configuration.</summary>
    public string Identity =>
        field ??= Digest
            .Of(
                Encoding.UTF8.GetBytes(
                    string.Concat(
                        from setting in new ProgramScanner(services).Identify(classes).ToSettings()
                        select $"{setting.Key}={setting.Value}\n"
                    )
                )
            )
            .ToHex();

    /// <summary>The roles that the classes' attributes name.</summary>
    public IEnumerable<string> Roles =>
        from grain in GrainClassCheck.Run(classes, container: null).Classes
        let readers = grain.ReadersOf(GrainData.None).Select(static rule => AllowReadAttribute.SplitRoles(rule.Roles))
        from role in grain.Methods.SelectMany(static one => one.Rule.Roles).Concat(readers).SelectMany(all => all)
        select role;

    /// <summary>Finds the private classes as a silo finds the public ones: in the program and all its references.</summary>
    /// <exception cref="InvalidDataException">There is none.</exception>
    public static PrivateProgram Find(IServiceCollection services)
    {
        using var scan = new ServiceCollection().AddSerializer().BuildServiceProvider();
        var all = scan.GetRequiredService<IOptions<TypeManifestOptions>>().Value.InterfaceImplementations;
        return all.Where(GrainClassCheck.IsGrain).Where(PrivateAttribute.IsOn).ToArray() is [_, ..] found
            ? new(services, found)
            : throw new InvalidDataException(
                "This program has no private grain. Refer to the project that has their classes, and mark their interfaces [Private]."
            );
    }
}
