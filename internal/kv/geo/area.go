package geo

import (
	"math"
	"slices"

	"shardkv/internal/base/libm"
)

// Redis's figures for the earth, in meters.
const (
	earthRadius  = 6372797.560856
	halfMapWidth = 20037726.37
)

const degree = float64(math.Pi) / 180

func radians(degrees float64) float64 { return float64(degrees * degree) }

func meridianDistance(a, b point) float64 {
	return earthRadius * math.Abs(radians(b.lat)-radians(a.lat))
}

// distance is the haversine formula, in meters.
func distance(a, b point) float64 {
	across := libm.Sin((radians(b.lon) - radians(a.lon)) / 2)
	if across == 0 {
		return meridianDistance(a, b)
	}
	along := libm.Sin((radians(b.lat) - radians(a.lat)) / 2)
	haversine := float64(along*along) + float64(libm.Cos(radians(a.lat))*libm.Cos(radians(b.lat))*across*across)
	return 2 * earthRadius * libm.Asin(min(math.Sqrt(haversine), 1))
}

// area is a circle or a box.
type area struct {
	center      point
	box         bool
	east, north float64 // from the center to the edge, in units; both are the radius of a circle
	unit        float64 // meters
}

// contains says whether a point lies in the area, and how many meters from its center.
func (a area) contains(p point) (meters float64, ok bool) {
	if a.box && (meridianDistance(p, a.center) > a.north*a.unit || distance(p, point{a.center.lon, p.lat}) > a.east*a.unit) {
		return 0, false
	}
	meters = distance(a.center, p)
	return meters, a.box || meters <= a.east*a.unit
}

// bounds returns the corners of a rectangle around the area. They may lie beyond the map.
func (a area) bounds() (southWest, northEast point) {
	lat := min(a.north*a.unit/earthRadius/degree, 1e15) // libm is exact below that
	poleward := a.center.lat + lat
	if a.center.lat < 0 {
		poleward = a.center.lat - lat
	}
	lon := a.east * a.unit / earthRadius / libm.Cos(radians(poleward)) / degree
	return point{a.center.lon - lon, a.center.lat - lat}, point{a.center.lon + lon, a.center.lat + lat}
}

// level estimates the finest grid in which a cell and its neighbours cover the area.
func (a area) level() int {
	reach := a.east
	if a.box {
		reach = math.Sqrt(float64(a.east*a.east) + float64(a.north*a.north))
	}
	if reach *= a.unit; reach == 0 {
		return finest
	}
	level := -1
	for ; reach < halfMapWidth; reach *= 2 {
		level++
	}
	for _, lat := range []float64{66, 80} { // cells are narrower near the poles
		if math.Abs(a.center.lat) > lat {
			level--
		}
	}
	return min(max(level, 1), finest)
}

// neighbours are the steps east and north to the cells of a search. Their order is that of
// an unsorted reply in Redis.
var neighbours = [][2]int{{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}}

// cells returns up to nine cells that cover the area.
func (a area) cells() (cells []cell) {
	low, high := a.bounds()
	middle := a.center.cell(a.level())
	outerLow, _ := middle.moved(-1, -1).corners()
	_, outerHigh := middle.moved(1, 1).corners()
	if middle.level > 1 && (outerLow.lon > low.lon || outerLow.lat > low.lat || outerHigh.lon < high.lon || outerHigh.lat < high.lat) {
		middle = a.center.cell(middle.level - 1)
	}
	innerLow, innerHigh := middle.corners()
	for _, step := range neighbours {
		east, north := step[0], step[1]
		outside := east < 0 && innerLow.lon < low.lon || east > 0 && innerHigh.lon > high.lon ||
			north < 0 && innerLow.lat < low.lat || north > 0 && innerHigh.lat > high.lat
		if c := middle.moved(east, north); (!outside || middle.level == 1) && !slices.Contains(cells, c) {
			cells = append(cells, c)
		}
	}
	return cells
}
