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
    /// Adds a fallback serializer for the argument and result types of replicated grains that Orleans cannot serialize,
    /// such as NodaTime types and types without <c>[GenerateSerializer]</c>. Also lets Orleans send exceptions from any
    /// namespace with their type and message.
    /// </summary>
    /// <remarks>
    /// Call this method for an Orleans client. The methods that set up a silo add the serializer themselves.
    /// </remarks>
    /// <returns><paramref name="services"/>, for chaining.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="services"/> is null.</exception>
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
