using Newtonsoft.Json;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.WireProtocol;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Prevents Orleans from sending or storing a <see cref="GrainProxy"/>. Orleans writes only the grain's id, so the copy
/// would call with the silo's rights, and without the call id. An <see cref="OrleansReference"/> is allowed.
/// </summary>
internal sealed class ProxyGuard(IServiceProvider services) : ISpecializableCodec
{
    /// <summary>What any other serializer writes as the interface of a proxy. Reading such a reference is refused.</summary>
    public static GrainInterfaceType InterfaceType { get; } = GrainInterfaceType.Create("OrleansPbft.GrainProxy");

    public static NotSupportedException Refuse(object? grain) =>
        new(
            $"Orleans cannot send or store this reference to {grain}, because it would lose its client, its user or its call id. "
                + "Pass the grain's key, or a reference from Orleans' IGrainFactory without WithCallId."
        );

    public bool IsSupportedType(Type type) =>
        type.IsInterface
            ? type.IsAssignableTo(typeof(IAddressable))
            : type.IsSubclassOf(typeof(GrainProxy)) || type.IsSubclassOf(typeof(OrleansReference));

    public IFieldCodec GetSpecializedCodec(Type type)
    {
        // Another process could not find an emitted class by its name.
        var written = type.IsInterface ? type : typeof(IAddressable);
        var ofOrleans = services
            .GetServices<ISpecializableCodec>()
            .First(codecs => codecs != this && codecs.IsSupportedType(written));
        return (IFieldCodec)
            Activator.CreateInstance(
                typeof(GuardedCodec<>).MakeGenericType(written),
                ofOrleans.GetSpecializedCodec(written)
            )!;
    }

    /// <summary>Within a process, a proxy stays the same object, with its client and its call id.</summary>
    [RegisterCopier]
    internal sealed class Copier : ShallowCopier<GrainProxy>, IDerivedTypeCopier;

    /// <summary>Guards the JSON that Orleans' storage providers write by default.</summary>
    internal sealed class Converter : Newtonsoft.Json.JsonConverter
    {
        public override bool CanConvert(Type objectType) => objectType.IsSubclassOf(typeof(GrainProxy));

        public override void WriteJson(JsonWriter writer, object? value, Newtonsoft.Json.JsonSerializer serializer) =>
            throw Refuse(value);

        public override object ReadJson(
            JsonReader reader,
            Type objectType,
            object? existingValue,
            Newtonsoft.Json.JsonSerializer serializer
        ) => throw Refuse(objectType);
    }

    private sealed class GuardedCodec<T>(IFieldCodec<T> inner) : IFieldCodec<T>
    {
        public void WriteField<TBufferWriter>(
            ref Writer<TBufferWriter> writer,
            uint fieldIdDelta,
            Type? expectedType,
            T? value
        )
            where TBufferWriter : IBufferWriter<byte> =>
            inner.WriteField(ref writer, fieldIdDelta, expectedType, value is GrainProxy ? throw Refuse(value) : value);

        public T ReadValue<TInput>(ref Reader<TInput> reader, Field field) => inner.ReadValue(ref reader, field)!;
    }
}
