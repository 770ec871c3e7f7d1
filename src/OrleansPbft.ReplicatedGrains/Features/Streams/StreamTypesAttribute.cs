[assembly: StreamTypes]

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Makes streams, their subscriptions and observers values of grains.</summary>
[AttributeUsage(AttributeTargets.Assembly)]
internal sealed class StreamTypesAttribute : BuiltInTypesAttribute
{
    public override IServiceProvider Services => ReplicatedStreamProvider.Services;

    public override Codec? TryCreateCodec(Type type) =>
        type.IsInterface && type.IsAssignableTo(typeof(IGrainObserver)) ? Codecs.Make(typeof(ObserverCodec<>), [type])
        : type.IsConstructedGenericType
        && type.GetGenericTypeDefinition() is var kind
        && (kind == typeof(IAsyncStream<>) || kind == typeof(StreamSubscriptionHandle<>))
            ? Codecs.Make(typeof(StreamCodec<,>), [type, .. type.GenericTypeArguments])
        : null;
}
