namespace OrleansPbft.ReplicatedGrains;

/// <summary>The events of a journaled grain, each under its index. What was appended never changes.</summary>
internal sealed class EventJournal<TEvent>(GrainActivation activation, GrainFacet facet) : EntryTable(activation, facet)
{
    public TEvent this[int index] => Upcast((TEvent)Find(OrderedKey.Encode(index), isTracked: false)!.Value!);

    /// <summary>Gives an event its current class, without a union around it.</summary>
    public TEvent Upcast(TEvent @event) =>
        (TEvent)
            Activation.Class.Upcasters.Apply(
                typeof(TEvent) == typeof(object) ? Activation.Class.Codecs.OpenEvent(@event!) : @event!
            );

    public TEvent Copy(TEvent @event) => (TEvent)Activation.Copy(Codec, @event)!;

    public void Append(TEvent @event) => Put(OrderedKey.Encode(Count), @event, isTracked: false);
}
