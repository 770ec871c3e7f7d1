using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Serialization;
using Orleans.Serialization.Cloning;
using Orleans.Serialization.Serializers;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft;

/// <summary>Lets Orleans carry the values and exceptions of replicated grains.</summary>
public static class PbftSerializationExtensions
{
    /// <summary>
    /// Adds a serializer for the types in the interfaces of replicated grains that have none, such as those of NodaTime
    /// and those without <c>[GenerateSerializer]</c>. It also lets Orleans send any exception of a namespace with its type and message.
    /// A silo with replicas has this already. An Orleans client, or another silo, needs it.
    /// </summary>
    public static IServiceCollection AddPbftSerializer(this IServiceCollection services)
    {
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IGeneralizedCodec, OrleansFallbackCodec>());
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IGeneralizedCopier, OrleansFallbackCodec>());
        services.TryAddEnumerable(ServiceDescriptor.Singleton<ITypeFilter, OrleansFallbackCodec>());
        return services.Configure<ExceptionSerializationOptions>(static exceptions =>
            exceptions.SupportedExceptionTypeFilter = static _ => true
        );
    }
}
