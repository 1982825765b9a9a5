<?php
function expect(mixed $got, mixed $want)
{
    if ($got !== $want) {
        throw new AssertionError('got ' . json_encode($got) . ', want ' . json_encode($want));
    }
}
