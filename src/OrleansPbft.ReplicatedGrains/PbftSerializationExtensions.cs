using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.GrainReferences;
using Orleans.Serialization;

namespace OrleansPbft;

/// <summary>Lets Orleans carry the calls of replicated grains.</summary>
public static class PbftSerializationExtensions
{
    /// <summary>
    /// Makes Orleans' references to replicated grains encode their calls as a <see cref="PbftClient"/> does. Silos
    /// refuse the calls of an Orleans client that has not called this method. Also lets ordinary grains pass on the
    /// exceptions of replicated grains, and those of their values that Orleans cannot serialize.
    /// </summary>
    /// <remarks>Call this method for an Orleans client. The methods that set up a silo add the serializer themselves.</remarks>
    /// <returns><paramref name="services"/>, for chaining.</returns>
    /// <exception cref="ArgumentNullException"><paramref name="services"/> is null.</exception>
    public static IServiceCollection AddPbftSerializer(this IServiceCollection services)
    {
        ArgumentNullException.ThrowIfNull(services);
        if (services.Any(static service => service.ServiceType == typeof(OrleansReferences)))
            return services;
        services.AddSingleton<OrleansReferences>();
        services.TryAddSingleton<SkippedMembers>();
        PrivateGrainGuard.HideFromOrleans(services);

        // Orleans takes the first provider, codec and converter that accept a type.
        services.Insert(
            0,
            ServiceDescriptor.Singleton<IGrainReferenceActivatorProvider>(static provider =>
                provider.GetRequiredService<OrleansReferences>()
            )
        );
        services.Insert(0, ServiceDescriptor.Singleton<ISpecializableCodec, ProxyGuard>());
        services.PostConfigure<OrleansJsonSerializerOptions>(static json =>
            json.JsonSerializerSettings.Converters.Insert(0, new ProxyGuard.Converter())
        );

        services.AddSingleton<IGeneralizedCodec, OrleansFallbackCodec>();
        services.AddSingleton<IGeneralizedCopier, OrleansFallbackCodec>();
        services.AddSingleton<ITypeFilter, OrleansFallbackCodec>();
        services.AddOptions<ExceptionSerializationOptions>().PostConfigure<IServiceProvider>(CarryOtherExceptions);
        return services;
    }

    /// <summary>A replicated grain may throw any type. An exception that has a codec in the application keeps it.</summary>
    private static void CarryOtherExceptions(ExceptionSerializationOptions options, IServiceProvider services)
    {
        var isChosen = options.SupportedExceptionTypeFilter;
        options.SupportedExceptionTypeFilter = type =>
            isChosen?.Invoke(type) == true
            || !services
                .GetServices<IGeneralizedCodec>()
                .Any(codec => codec is not ExceptionCodec && codec.IsSupportedType(type));
    }
}
